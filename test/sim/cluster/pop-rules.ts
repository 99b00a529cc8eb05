// The run of the profile `pop-rules`: an episode for each rule of `reliable_pops`, in random order.
// Most episodes strand a pop, which means that the shard has applied it and its origin has not.

import { EVICT } from '../../../src/store/commands/eviction.js';
import { NODE } from '../../../src/store/machine/acl/users.js';
import { ServerPort } from '../../../src/store/member/server-port.js';
import { InternalWrite } from '../../../src/store/server/internal-write.js';
import { expect, OK, SCRIPTED_CLIENT_ADDRESS, type ScriptedClient } from './episode.js';
import type { SimHost } from './host.js';
import { elementsOf, PopClusterRun } from './pop-cluster.js';
import { slotOf } from './slot-groups.js';

const LIST = '{a}jobs';
/** A confirmation leaves within 100 ms, and then needs a commit. */
const CONFIRMATION_MS = 130;
/** The leader notices a silent member within two election timeouts, and checks twice per second. */
const DETECTION_MS = 3500;
/** More than the buffers of a simulated connection hold. */
const LARGE_ELEMENT = 'x'.repeat(300_000);
/** A connection that is opened this long after a member's absence is not in doubt. */
const AFTER_ABSENCE_MS = 1000;
const SAVE_TRIES_MAX = 100;

interface StrandedPop {
  readonly origin: SimHost;
  readonly worker: ScriptedClient;
}

export class PopRulesRun extends PopClusterRun {
  protected async playPops(): Promise<void> {
    const episodes = Object.entries({
      'sent replies': () => this.#confirm(),
      'suppressed reply': () => this.#suppressReply(),
      'pop in a transaction': () => this.#popInTransaction(),
      'planned stop after a pop': () => this.#stopAfterPop(),
      'planned stop after a freeze': () => this.#stopAfterFreeze(),
      'long election after a pop': () => this.#electAfterPop(),
      'unsent reply': () => this.#holdReply(),
      'disconnect during a pop': () => this.#disconnect(),
      'timeout of a client': () => this.#timeOutClient(),
      'timeout of a pop': () => this.#timeOutPop(),
      'freeze during a pop': () => this.#freeze(),
      'snapshot during a pop': () => this.#skipBySnapshot(),
      'outage during a pop': () => this.#stayDown(),
      'return to a full store': () => this.#returnToFullStore(),
      'return to observers': () => this.#returnToObservers(),
      'return of an expiring list': () => this.#restoreExpiry(),
      'deletion during a pop': () => this.#deleteKeys(),
      'restore during a pop': () => this.#restoreSnapshot(),
      'migration during a pop': () => this.#migrate(),
    });
    while (episodes.length > 0) {
      const [name, episode] = episodes.splice(this.rng.below(episodes.length), 1)[0]!;
      await this.#play(name, episode);
    }
    await this.#play('removal during a pop', () => this.#remove());
  }

  async #play(name: string, episode: () => Promise<void>): Promise<void> {
    this.log(name);
    await this.recover();
    await this.call(`DEL ${LIST}`);
    await this.call(`RPUSH ${LIST} a b c`);
    this.count('acknowledged');
    await episode();
    this.count(`fault ${name}`);
  }

  // Confirmations.

  async #confirm(): Promise<void> {
    // A recent absence would delay the confirmation.
    await this.sleep(AFTER_ABSENCE_MS);
    const worker = await this.connect(this.pick(...this.main.hosts));
    await worker.call(`LPOP ${LIST}`);
    expect(this.#kept === 1, 'a pop is not kept, or its reply waits for the confirmation');
    await this.within(CONFIRMATION_MS, 'a confirmation is late', () => this.#kept === 0);
    await worker.call(`BRPOP ${LIST} 0`);
    await worker.call('SET {a}other value');
    expect(this.#kept === 0, 'a confirmation does not travel with the next write');
    await this.#expectList('b', 'a sent reply');
  }

  async #suppressReply(): Promise<void> {
    const worker = await this.connect(this.follower);
    await worker.send(`CLIENT REPLY ${this.pick('OFF', 'SKIP')}`);
    await worker.send(`LPOP ${LIST}`);
    await this.until('no pop', () => this.#kept > 0);
    await this.#expectList('b c', 'a suppressed reply');
  }

  async #popInTransaction(): Promise<void> {
    const worker = await this.connect(this.follower);
    for (const line of ['MULTI', `LPOP ${LIST}`, 'EXEC']) await worker.call(line);
    expect(this.#kept === 0, 'a pop in a transaction is kept');
  }

  async #stopAfterPop(): Promise<void> {
    // Right after an absence, the pop of a client that disconnects at once is meant to return.
    await this.sleep(AFTER_ABSENCE_MS);
    const origin = this.pick(...this.main.hosts);
    const worker = await this.connect(origin);
    await worker.call(`LPOP ${LIST}`);
    worker.close();
    origin.stop(false);
    await this.until('a member does not stop', () => !origin.running);
    origin.start();
    await this.#expectList('b c', 'a planned stop');
  }

  /** The reply is in doubt, and the stopping member closes connections after their next reply. */
  async #stopAfterFreeze(): Promise<void> {
    const origin = this.follower;
    const worker = await this.connect(origin);
    origin.pause();
    await this.sleep(1200);
    origin.resume();
    await this.recover();
    await worker.call(`LPOP ${LIST}`);
    origin.stop(false);
    await this.sleep(25);
    await worker.send('PING');
    await this.until('a member does not stop', () => !origin.running);
    origin.start();
    await this.#expectList('b c', 'a planned stop after a freeze');
  }

  /** The confirmation times out, and its origin is the last to reach the new leader. */
  async #electAfterPop(): Promise<void> {
    const origin = this.follower;
    await (await this.connect(origin)).call(`LPOP ${LIST}`);
    for (const host of this.main.hosts) this.isolate(host);
    await this.sleep(2 * this.options.writeTimeoutMs);
    this.net.heal();
    this.isolate(origin);
    await this.until('no election', () => this.main.leader !== undefined);
    await this.sleep(700);
    await this.#expectList('b c', 'an election');
  }

  // Returns by the origin.

  async #holdReply(): Promise<void> {
    const origin = this.follower;
    await this.call(`LPUSH ${LIST} ${LARGE_ELEMENT}`);
    const worker = await this.connect(origin);
    this.net.cut(origin.address, SCRIPTED_CLIENT_ADDRESS);
    await worker.send(`LPOP ${LIST}`);
    await this.sleep(500);
    expect(this.#kept === 1, 'a reply is confirmed before the kernel has it');
    this.net.reset(origin.address, SCRIPTED_CLIENT_ADDRESS, () => true);
    await this.#expectList(`${LARGE_ELEMENT} a b c`, 'an unsent reply');
  }

  async #disconnect(): Promise<void> {
    const { worker } = await this.#strand(this.pick(`BLPOP ${LIST} 0`, `BRPOP ${LIST} 0`));
    worker.close();
    await this.sleep(50);
    await this.#expectList('a b c', 'a disconnect');
  }

  /** The origin sees only a half-close, and the wait is too short for an absence. */
  async #timeOutClient(): Promise<void> {
    const { worker } = await this.#strand(`LPOP ${LIST}`);
    await this.sleep(530);
    worker.close();
    await this.sleep(20);
    await this.#expectList('a b c', 'a timeout of the client');
  }

  async #timeOutPop(): Promise<void> {
    const { worker } = await this.#strand(`RPOP ${LIST} 2`);
    await this.until('a pop does not time out', () => worker.hasReceived('-UNKNOWN'));
    await this.#expectList('a b c', 'an error');
  }

  /** The end of the connection arrives only after the origin has replied. */
  async #freeze(): Promise<void> {
    const { origin, worker } = await this.#strand(`BLPOP ${LIST} 0`);
    origin.pause();
    this.net.heal();
    this.net.cut(SCRIPTED_CLIENT_ADDRESS, origin.address);
    worker.destroy();
    await this.sleep(1200);
    origin.resume();
    await this.runFor(1000, () => origin.active!.components!.machine.keptPops.size > 0);
    await this.#expectList('a b c', 'a freeze');
  }

  async #skipBySnapshot(): Promise<void> {
    const { origin } = await this.#strand(`BLPOP ${LIST} 0`);
    // The leader keeps its log for a connected member.
    this.isolate(origin);
    this.net.reset(origin.address, this.leader.address, () => true);
    for (let i = 0; i < 3; i++) {
      await this.call('INCR {a}count');
      await this.#save();
    }
    await this.#expectList('a b c', 'a snapshot');
  }

  // Returns for a failed origin.

  async #stayDown(): Promise<void> {
    const { origin } = await this.#strand(`LPOP ${LIST} 2`);
    origin.crash(false);
    const { writeTimeoutMs } = this.options;
    await this.sleep(writeTimeoutMs - 500);
    expect(this.#kept === 2, 'a pop returns before the write timeout');
    await this.within(DETECTION_MS, 'the pop of a dead member stays', () => this.#kept === 0);
    origin.start();
    await this.recover();
    // The leader checks at intervals, so it must not rely on what it saw before the return.
    await (await this.connect(origin)).call('INCR {a}count');
    const { node } = origin.active!.components!.machine.localOrigin;
    expect(
      !this.leader.active!.components!.supervisor.hasOriginFailed(node),
      'a returned member counts as failed',
    );
    await this.#expectList('a b c', 'an outage');
  }

  async #remove(): Promise<void> {
    const { origin } = await this.#strand(`LPOP ${LIST}`);
    origin.crash(false);
    await this.call(`RAFT.REMOVEPEER ${origin.id}`);
    await this.within(1000, 'the pop of a removed member stays', () => this.#kept === 0);
    expect(elementsOf(this.machine, LIST).length === 3, 'a removal loses an element');
  }

  // The effects of a return.

  async #returnToFullStore(): Promise<void> {
    await this.call(`LPUSH ${LIST} ${LARGE_ELEMENT}`);
    const { origin } = await this.#strand(`LPOP ${LIST}`);
    const { bytes } = this.machine.keyspace;
    expect(bytes > LARGE_ELEMENT.length, 'a kept element does not count as memory');
    await this.call('CONFIG SET maxmemory 1');
    await this.#restart(origin);
    await this.#expectList(`${LARGE_ELEMENT} a b c`, 'a restart in a full store');
    await this.call('CONFIG SET maxmemory 0');
  }

  async #returnToObservers(): Promise<void> {
    const { origin } = await this.#strand(`RPOP ${LIST} 3`);
    await this.call(`FEED CREATE {a}feed PREFIX ${LIST}`);
    const { machine } = this.leader.active!.components!;
    const propagated: string[] = [];
    machine.setEffectsListener({
      deletionFor: () => 'DEL',
      changed: (commands) => void propagated.push(commands.flatMap(({ args }) => args).join(' ')),
      lost: () => {},
    });
    const waiting = await this.connect(this.leader);
    await waiting.send(`BRPOP ${LIST} 0`);
    await this.#restart(origin);
    await this.#expectList('a b', 'a return to a waiting client');
    machine.setEffectsListener(null);
    expect(waiting.hasReceived('\nc\r'), 'a waiting client misses a return');
    // An earlier migration may still be deleting its keys.
    const first = propagated.find((commands) => commands.includes(LIST)) ?? '';
    expect(first.startsWith(`RPUSH ${LIST} a b c`), 'Redis replicas miss a return');
    expect(first.includes('XADD {a}feed'), 'a feed misses a return');
    await this.call('FEED DELETE {a}feed');
  }

  async #restoreExpiry(): Promise<void> {
    await this.call(`EXPIRE ${LIST} 100`);
    const { origin } = await this.#strand(`LPOP ${LIST} 2`);
    await this.call(`EXPIRE ${LIST} 1000`);
    const deadline = await this.call(`PEXPIRETIME ${LIST}`);
    await this.call(`LTRIM ${LIST} 1 0`);
    await this.#restart(origin);
    await this.#expectList('a b', 'a restart');
    expect((await this.call(`PEXPIRETIME ${LIST}`)) === deadline, 'a return loses the expiry');
  }

  /** Each way ends with a missing key, to which the element could return. */
  async #deleteKeys(): Promise<void> {
    const ways: Record<string, readonly [count: number, ...lines: string[]]> = {
      deletion: [1, `DEL ${LIST}`],
      'deletion of an emptied list': [3, `UNLINK ${LIST}`],
      overwriting: [3, 'RPUSH {a}new x', `RENAME {a}new ${LIST}`, `LPOP ${LIST}`],
      eviction: [1, `${EVICT} ${LIST}`],
      flush: [3, 'FLUSHDB'],
    };
    for (const [way, [count, ...lines]] of Object.entries(ways)) {
      const { worker } = await this.#strand(`BLMPOP 0 1 ${LIST} LEFT COUNT ${count}`);
      worker.close();
      for (const line of lines) await (line.startsWith(EVICT) ? this.#evict() : this.call(line));
      await this.sleep(50);
      await this.#expectList('', `a ${way}`);
      await this.call(`RPUSH ${LIST} a b c`);
    }
    await this.#expireEmptiedList();
    await this.#changeType();
  }

  async #evict(): Promise<void> {
    const write = new InternalWrite([EVICT, LIST], 0, NODE, () => {});
    new ServerPort(this.leader.active!.components!).write(write);
    await this.until('no eviction', () => elementsOf(this.machine, LIST).length === 0);
  }

  async #expireEmptiedList(): Promise<void> {
    await this.call(`PEXPIRE ${LIST} 600`);
    const { origin } = await this.#strand(`LPOP ${LIST} 3`);
    await this.sleep(700);
    await this.call(`RPUSH ${LIST} new`);
    await this.#restart(origin);
    await this.#expectList('new', 'an expiry');
  }

  async #changeType(): Promise<void> {
    const { origin } = await this.#strand(`LPOP ${LIST}`);
    const { stats } = this.leader.active!.components!.machine.keptPops;
    const { dropped } = stats;
    await this.call(`SADD ${LIST} member`);
    await this.#restart(origin);
    await this.#expectList('', 'a change of type');
    expect(stats.dropped === dropped + 1, 'an element that meets another type is not counted');
  }

  async #restoreSnapshot(): Promise<void> {
    const { origin } = await this.#strand(`LPOP ${LIST} 2`);
    await this.#save();
    await this.sleep(200);
    expect((await this.restore(LIST)).join(' ') === 'a b c', 'a restore loses a kept element');
    await this.#restart(origin);
    await this.#expectList('a b c', 'a restart');
  }

  /** The migration waits for the first pop before its freeze, and for the second during it. */
  async #migrate(): Promise<void> {
    const key = '{b}jobs';
    const slot = slotOf('b');
    await this.call(`RPUSH ${key} a ${LARGE_ELEMENT}`);
    const { origin } = await this.#strand(`LPOP ${key}`);
    await this.call(`GROUPS MOVE ${slot} ${this.second.address}`);
    await this.runFor(1000, () => this.machine.slots.isFrozen(slot));
    expect(!this.machine.slots.isFrozen(slot), 'a slot is frozen while an old pop is kept');
    const { leader } = this;
    const worker = await this.connect(leader);
    this.net.cut(leader.address, SCRIPTED_CLIENT_ADDRESS);
    await worker.send(`RPOP ${key}`);
    await this.until('no second pop', () => this.#kept === 2);
    await this.#restart(origin);
    this.net.heal((path) => path.endsWith(SCRIPTED_CLIENT_ADDRESS));
    await this.until('no freeze', () => this.machine.slots.isFrozen(slot));
    await this.sleep(300);
    this.net.reset(leader.address, SCRIPTED_CLIENT_ADDRESS, () => true);
    await this.within(600, 'a frozen slot does not settle', () => this.#kept === 0);
    const { machine } = this.second.mostCurrent!;
    await this.until('a migration does not finish', () => machine.slots.owns(slot));
    expect(elementsOf(machine, key).length === 2, 'a migration loses a kept element');
  }

  // Steps.

  get #kept(): number {
    return this.machine.keptPops.size;
  }

  /** The origin's proposals reach the leader, but the entries do not reach the origin. */
  async #strand(pop: string): Promise<StrandedPop> {
    const origin = this.follower;
    const worker = await this.connect(origin);
    await worker.call('INCR {a}count');
    this.net.cut(this.leader.address, origin.address);
    await worker.send(pop);
    await this.within(1000, `${pop} is not kept`, () => this.#kept > 0);
    return { origin, worker };
  }

  async #save(): Promise<void> {
    const operator = await this.connect(this.leader);
    let reply = await operator.ask('SAVE');
    // SAVE is refused while a scheduled snapshot is running.
    for (let tries = 1; tries < SAVE_TRIES_MAX && reply.includes('in progress'); tries++) {
      await this.sleep(20);
      reply = await operator.ask('SAVE');
    }
    expect(reply === OK, `SAVE: ${reply}`);
  }

  async #restart(origin: SimHost): Promise<void> {
    origin.crash(false);
    await this.sleep(10);
    origin.start();
  }

  async #expectList(expected: string, cause: string): Promise<void> {
    await this.recover();
    await this.within(2500, `a pop stays unsettled after ${cause}`, () => this.#kept === 0);
    // Every member applies the settlement, and waiting clients pop.
    await this.sleep(CONFIRMATION_MS);
    const found = elementsOf(this.machine, LIST).join(' ');
    expect(found === expected, `the list is "${found.slice(-20)}" after ${cause}`);
  }
}
