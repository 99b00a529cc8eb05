// The profile `abandoned`: clients give up on a frozen or partitioned member and continue on
// another. Their old commands must not take effect when that member returns, while clients that
// keep waiting are served.

import { BaseRun } from './base-run.js';
import {
  type EpisodeContext,
  expect,
  failureOf,
  isServing,
  OK,
  partitionHosts,
  SCRIPTED_CLIENT_ADDRESS,
  ScriptedClient,
  until,
} from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses } from './node-config.js';

/** Long enough for every resend and retransmission. */
const AFTERMATH_MS = 2500;
/** More writes than a connection may have pending. */
const LONG_PIPELINE = 1100;

export class AbandonedWritesRun extends BaseRun {
  readonly #hosts = nodeAddresses('10.0.0', this.options.nodes).map((place, _, places) => {
    const host = this.makeHost(place);
    host.reconfigure(configOf(place, places, this.options));
    return host;
  });
  readonly #context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };

  protected async play(): Promise<void> {
    const episodes = Object.entries({
      'partition until a timeout': () => this.#timeOutInPartition(),
      'freeze of the leader': () => this.#freeze(this.#leader!),
      'freeze of a follower': () => this.#freeze(this.#follower),
      'partition from the clients': () => this.#retransmitAfterReturn(),
      'partition during a pop': () => this.#closeDuringPop(),
      'freeze past a blocking timeout': () => this.#freezeDuringPop(),
      'stall of all members': () => this.#stallAll(),
      'delayed proposal': () => this.#delayProposal(),
    });
    const failure = await failureOf(async () => {
      for (const host of this.#hosts) host.start();
      await this.#recover();
      while (episodes.length > 0) {
        const [name, episode] = episodes.splice(this.rng.below(episodes.length), 1)[0]!;
        this.log(name);
        await (await this.#connect(this.#leader!)).call('DEL order jobs');
        await this.#sleep(200);
        await episode();
        this.count(`fault ${name}`);
      }
    });
    if (failure !== '') this.fail(failure);
  }

  async #timeOutInPartition(): Promise<void> {
    const victim = this.pick(...this.#hosts);
    const client = await this.#connect(victim);
    this.#isolate(victim);
    await client.send('SET order first');
    await this.#sleep(this.options.writeTimeoutMs / 2);
    expect((await client.ask('SET order second')).startsWith('-UNKNOWN'), 'no write is in flight');
    await this.#sleep(100);
    expect(client.received.length === 2, 'a write outlives an earlier one of its connection');
    await this.#continueWithout(victim);
    await this.#expectUntouched('a partition');
  }

  /** The connection survives, so the leader receives the original before the no-op. */
  async #delayProposal(): Promise<void> {
    const victim = this.#follower;
    const client = await this.#connect(victim);
    this.net.cut(victim.address, this.#leader!.address);
    expect((await client.ask('SET order old')).startsWith('-UNKNOWN'), 'no write is in flight');
    await this.#sleep(100);
    await this.#continueWithout(victim);
    await this.#expectUntouched('a delayed link');
  }

  async #freeze(victim: SimHost): Promise<void> {
    const writer = await this.#connect(victim);
    const worker = await this.#connect(victim);
    const waiting = await this.#connect(victim);
    victim.pause();
    for (let left = this.pick(1, LONG_PIPELINE); left > 0; left--)
      await writer.send('SET order old');
    await worker.send('BLPOP jobs 0');
    await waiting.send('SET other value');
    await this.#sleep(this.options.writeTimeoutMs + 100);
    writer.close();
    worker.close();
    await this.#continueWithout(victim);
    victim.resume(this.pick(false, true));
    await this.#expectUntouched('a freeze');
    expect(waiting.received[0] === OK, `a waiting client gets ${waiting.received[0]}`);
  }

  /** The command and the end of its connection arrive only after the member has returned. */
  async #retransmitAfterReturn(): Promise<void> {
    const victim = this.#leader!;
    const client = await this.#connect(victim);
    this.#isolate(victim);
    this.net.cut(SCRIPTED_CLIENT_ADDRESS, victim.address);
    await client.send('SET order old');
    client.close();
    await this.#sleep(5 * this.options.electionMs);
    await this.#continueWithout(victim);
    await this.#recover((path) => path.startsWith(SCRIPTED_CLIENT_ADDRESS));
    await this.#expectUntouched('a retransmission');
  }

  /** The partition is too short to count as an absence. */
  async #closeDuringPop(): Promise<void> {
    const victim = this.#leader!;
    const worker = await this.#popInIsolation(victim, 'BLPOP jobs 0');
    worker.close();
    await this.#continueWithout(victim);
    await this.#expectUntouched('a disconnect');
  }

  /** The end of the worker's connection has not arrived when the member returns. */
  async #freezeDuringPop(): Promise<void> {
    const victim = this.#leader!;
    const worker = await this.#popInIsolation(victim, 'BLPOP jobs 0.5');
    victim.pause();
    await this.#sleep(this.options.electionMs);
    await this.#continueWithout(victim);
    victim.resume();
    await this.#expectUntouched('a blocking timeout');
    expect(worker.hasReceived('not executed'), `an overdue worker gets ${worker.received[0]}`);
  }

  async #popInIsolation(leader: SimHost, pop: string): Promise<ScriptedClient> {
    const worker = await this.#connect(leader);
    await worker.call('RPUSH jobs old');
    this.#isolate(leader);
    await worker.send(pop);
    const { proposals } = leader.active!.components!.writes;
    await until(this.#context, 'no pop is in flight', () => Number.isFinite(proposals.oldestSent));
    return worker;
  }

  /** As during a long script. The proposal expires on its way, but its client still waits. */
  async #stallAll(): Promise<void> {
    const leader = this.#leader!;
    const waiting = await this.#connect(this.#follower);
    const hasty = await this.#connect(leader);
    const stallMs = this.options.writeTimeoutMs + 300;
    leader.blockMainThread(stallMs);
    await waiting.send('SET other value');
    await hasty.send('SET order new');
    hasty.close();
    await this.#sleep(50);
    for (const host of this.#hosts) host.blockMainThread(stallMs);
    await this.#sleep(stallMs + 500);
    expect(waiting.received[0] === OK, `a write is not renewed: ${waiting.received[0]}`);
    await this.#recover();
    expect((await waiting.call('GET order')).includes('new'), 'a stall drops a write');
  }

  /** The application writes newer data through the other members. */
  async #continueWithout(victim: SimHost): Promise<void> {
    const leader = (): SimHost | undefined => this.#hosts.find((at) => at !== victim && leads(at));
    await until(this.#context, 'no failover', () => leader() !== undefined);
    const client = await this.#connect(leader()!);
    for (const line of ['SET order new', 'DEL jobs', 'RPUSH jobs new']) {
      await client.call(line);
      this.count('acknowledged');
    }
  }

  async #expectUntouched(cause: string): Promise<void> {
    await this.#recover();
    for (const host of this.#hosts) await (await this.#connect(host)).call('INCR served');
    const client = await this.#connect(this.#leader!);
    expect((await client.call('GET order')).includes('new'), `an old write returns after ${cause}`);
    expect((await client.call('LLEN jobs')) === ':1\r\n', `a job is lost after ${cause}`);
  }

  async #recover(keepsCut?: (path: string) => boolean): Promise<void> {
    this.net.heal(keepsCut);
    const follows = (host: SimHost): boolean =>
      isServing(host) && host.active!.components!.core.leader === this.#leader?.id;
    await until(this.#context, 'the members do not serve', () => this.#hosts.every(follows));
    await this.#sleep(AFTERMATH_MS);
  }

  get #leader(): SimHost | undefined {
    return this.#hosts.find(leads);
  }

  get #follower(): SimHost {
    return this.pick(...this.#hosts.filter((host) => !leads(host)));
  }

  async #connect(host: SimHost): Promise<ScriptedClient> {
    const client = new ScriptedClient(this.#context, host);
    await client.call('PING');
    return client;
  }

  #isolate(victim: SimHost): void {
    const others = this.#hosts.filter((host) => host !== victim);
    partitionHosts(this.net, [victim], others);
  }

  #sleep(ms: number): Promise<void> {
    return this.runFor(ms, () => false);
  }
}

function leads({ active }: SimHost): boolean {
  return active?.components?.core.membershipSettled === true;
}
