// One run of two groups that share the keys. Slots move between them while clients write, nodes
// are killed, paths are cut, and the clocks of the groups differ. At no time do two groups own a
// slot. No acknowledged write is lost or applied twice, no read is stale, and every move ends.

import { keySlot } from '../../../src/base/key-slot.js';
import { dataCommands } from '../../../src/commands/registry.js';
import { NODE } from '../../../src/machine/users.js';
import type { GroupParts } from '../../../src/replica/assemble.js';
import { ServerPort } from '../../../src/replica/server-port.js';
import { GroupLink } from '../../../src/server/features/groups/link.js';
import { OwnWrite } from '../../../src/server/features/own-write.js';
import type { Operation, SimClient } from './client.js';
import { type SimHost, SimProcess } from './host.js';
import { configOf, PASSWORDS, placesOf, RESP_PORT } from './node-config.js';
import { type Command, type Plan, read, write } from './operations.js';
import { Stage } from './stage.js';

/** In braces in the names of keys: each stands for a slot. */
const TAGS = ['a', 'b', 'c', 'd'];
const SLOTS = TAGS.map((tag) => keySlot(`{${tag}}`));
const CLIENTS = 6;
/** Of the keys that expire. */
const LIFE_MS = 30_000;
/** How much earlier or later they may: the clock of a group stands still without a leader. */
const LIFE_ERROR_MS = 8000;
const SETTLE_MS = 60_000;
/** A node that was stopped writes old messages to its log when it goes on. */
const LATE_MS = 5000;
/** One of so many steps is repeated late, and every piece. */
const LATE_EACH = 12;
const STEPS: ReadonlySet<string> = new Set(['begin', 'complete', 'take', 'drop']);

/** Called with each message between groups. */
let onTold: (words: readonly string[]) => void = () => {};
const { ask } = GroupLink.prototype;
GroupLink.prototype.ask = function (this: GroupLink, ...words) {
  onTold(words);
  return ask.apply(this, [...words]);
};

interface Group {
  readonly hosts: readonly SimHost[];
  /** Which of the slots it owns by the last entry that any of its members has applied. */
  owned: readonly boolean[];
  index: number;
}

export class MovingSlotsRun extends Stage {
  readonly #groups: readonly Group[];
  readonly #history: Operation[] = [];
  readonly #clients: SimClient[] = [];
  #token = 1_000_000;
  #client = 0;
  #faults = true;

  constructor(seed: number, durationMs: number) {
    super(seed, 'slots', durationMs);
    this.#groups = ['10.0.0', '10.2.0'].map((network) => {
      const places = placesOf(network, this.options.nodes);
      const hosts = places.map((place) => {
        const host = this.makeHost(place, `${place.id} of ${network}`);
        host.reconfigure(configOf(place, places, this.options));
        return host;
      });
      return { hosts, owned: SLOTS.map(() => false), index: 0 };
    });
    const ahead = this.pick(0, 3_600_000, -3_600_000);
    for (const { clockFaults } of this.#groups[1]!.hosts) clockFaults.offset = ahead;
    this.events.afterEvent = (actor) => {
      if (actor instanceof SimProcess) this.#look(actor);
    };
  }

  protected async play(): Promise<void> {
    for (const { hosts } of this.#groups) for (const host of hosts) host.start();
    await this.runFor(SETTLE_MS, () => this.#groups.every(isServing));
    const address = `${this.#groups[1]!.hosts[0]!.address}:${RESP_PORT}`;
    const isAdded = (): boolean =>
      this.#groups.every((group) => best(group)?.machine.slots.map?.groups.size);
    while (!isAdded() && this.failure === '' && this.events.now < 1000 * SETTLE_MS) {
      this.#ask(this.#groups[0]!, ['GROUPS', 'ADD', address, 'AUTH', PASSWORDS[0]!]);
      await this.runFor(3000, isAdded);
    }
    if (!isAdded()) this.fail(`no second group: ${this.#describe()}`);
    for (let i = 0; i < CLIENTS; i++) this.#startClient();
    onTold = (words) => this.#repeatLater(words);
    this.#moveLater();
    this.#crashLater();
    this.#cutLater();
    await this.runFor(this.options.durationMs, () => false);
    this.#faults = false;
    this.net.heal();
    for (const { host } of this.#hosts) host.resume();
    await this.runFor(SETTLE_MS, () => this.#isSettled());
    for (const client of this.#clients) client.stop();
    if (!this.#isSettled()) this.fail(`a move does not end: ${this.#describe()}`);
    await this.runFor(this.options.writeTimeoutMs + 5000, () =>
      this.#clients.every(({ idle }) => idle),
    );
    for (const client of this.#clients) client.close();
    await this.runFor(SETTLE_MS, () => this.#isSettled());
    if (this.failure === '') this.#judge();
  }

  get #hosts(): readonly { readonly host: SimHost; readonly group: Group }[] {
    return this.#groups.flatMap((group) => group.hosts.map((host) => ({ host, group })));
  }

  /** Notes what a member has applied, and that no slot has two owners. */
  #look({ host, parts }: SimProcess): void {
    const group = this.#groups.find(({ hosts }) => hosts.includes(host))!;
    const applied = parts?.machine.appliedIndex ?? 0;
    if (applied <= group.index) return;
    const { slots } = parts!.machine;
    group.index = applied;
    group.owned = SLOTS.map((slot) => slots.owns(slot));
    const twice = SLOTS.find((_, i) => this.#groups.every(({ owned }) => owned[i]));
    if (twice !== undefined) this.fail(`slot ${twice} has two owners`);
  }

  // Clients and operators.

  #startClient(): void {
    const group = this.#groups[this.#client % 2]!;
    const addresses = group.hosts.map(({ address }) => address);
    const number = ++this.#client;
    const client = this.makeClient({
      ...{ number, history: this.#history, thinkMs: this.pick(5, 50), watchMs: this.pick(0, 400) },
      ...{ targets: addresses, replyTimeoutMs: 20_000, nextPlan: () => this.#next() },
    });
    this.#clients.push(client);
    client.start();
  }

  #next(): Plan {
    const tag = TAGS[this.rng.below(TAGS.length)]!;
    const token = `${this.#token++},`;
    const draw = this.rng.below(10);
    if (draw < 4) return write([['APPEND', `{${tag}}list`, token]]);
    if (draw < 7) return read(['GET', `{${tag}}list`]);
    if (draw < 8) return write([this.#single(tag, token)]);
    const key = `{${tag}}watched`;
    return {
      commands: [
        ['WATCH', key],
        ['GET', key],
      ],
      ...{ kind: 'watch', key },
      next: (value) => [['MULTI'], ['SET', key, `${value}${token}`], ['EXEC']],
    };
  }

  /** Creates a key of its own, or deletes an earlier one. */
  #single(tag: string, token: string): Command {
    const [name, key, , expiry] = this.#history[this.rng.below(this.#history.length)]?.plan
      .commands[0] ?? [''];
    if (name === 'SET' && expiry === undefined) return ['DEL', key!];
    const expires = this.rng.below(2) === 0;
    return ['SET', `{${tag}}${token}`, token, ...(expires ? ['PX', String(LIFE_MS)] : [])];
  }

  /** An operator asks any member of a group. */
  #ask({ hosts }: Group, command: Command): void {
    let asked = false;
    const history: Operation[] = [];
    const client = this.makeClient({
      ...{ number: 100 + this.rng.below(100), history, thinkMs: 1, replyTimeoutMs: 20_000 },
      targets: [hosts[this.rng.below(hosts.length)]!.address],
      nextPlan: () => {
        if (asked) client.stop();
        asked = true;
        return read(command);
      },
    });
    client.start();
    this.later(3000, () => {
      this.line(`${command.join(' ')}: ${history[0]?.reply}`);
      client.close();
    });
  }

  #moveLater(): void {
    this.later(this.rng.below(400), () => {
      if (!this.#faults) return;
      const from = this.rng.below(2);
      const [source, target] = [this.#groups[from]!, this.#groups[1 - from]!];
      const slots = SLOTS.filter((_, i) => source.owned[i] && this.rng.below(2) === 0);
      const at = `${target.hosts[0]!.address}:${RESP_PORT}`;
      if (this.rng.below(8) === 0) this.#ask(source, ['GROUPS', 'CANCEL']);
      else if (slots.length > 0) this.#ask(source, ['GROUPS', 'MOVE', slots.join(), at]);
      this.#moveLater();
    });
  }

  // Faults.

  #crashLater(): void {
    this.later(this.rng.below(3 * this.options.electionMs), () => {
      if (!this.#faults) return;
      const { host, group } = this.#hosts[this.rng.below(this.#hosts.length)]!;
      const leader = group.hosts.find(({ active }) => active?.parts?.core.role === 'leader');
      const victim = this.rng.below(2) === 0 ? (leader ?? host) : host;
      const fault = this.pick('kill', 'cut', 'pause', 'transfer');
      this.count(`fault ${fault} while slots move`);
      if (fault === 'pause') {
        victim.pause();
        this.later(this.rng.below(3 * this.options.electionMs), () => victim.resume());
      } else if (fault === 'transfer') {
        this.#ask(group, ['RAFT.TRANSFER']);
      } else {
        victim.crash(fault === 'cut');
        this.startWithin(victim, 2 * this.options.electionMs);
      }
      this.#crashLater();
    });
  }

  /** The group that a step of a move was told, and wrote to its log, does so again. */
  #repeatLater([, verb, ...words]: readonly string[]): void {
    const isPiece = verb === 'PIECE';
    const isStep = verb === 'TELL' && STEPS.has(words[0]!);
    if (!isPiece && (!isStep || this.rng.below(LATE_EACH) > 0)) return;
    const change = isPiece ? ['piece', ...words] : words;
    // A piece does harm only within its own attempt, which is short.
    this.later(this.rng.below(isPiece ? this.pick(20, 100, 500, LATE_MS) : LATE_MS), () => {
      const target = this.#groups.find((group) => best(group)?.machine.slots.self !== change[2]);
      const leader = target?.hosts.find(({ active }) => active?.parts?.core.role === 'leader');
      if (!this.#faults || leader === undefined) return;
      this.count('late message between groups');
      const late = new OwnWrite(['SLOTS', ...change], 0, NODE, () => {});
      new ServerPort(leader.active!.parts!).write(late);
    });
  }

  /** Parts the nodes in two for a while, or the groups. */
  #cutLater(): void {
    this.later(this.rng.below(6 * this.options.electionMs), () => {
      if (!this.#faults) return;
      this.net.heal();
      const partsGroups = this.rng.below(2) === 0;
      const sides = this.#hosts.map(({ host, group }) => {
        const side = partsGroups ? this.#groups.indexOf(group) : this.rng.below(2);
        return { address: host.address, side };
      });
      const isCut = this.rng.below(2) === 0;
      for (const a of sides) {
        for (const b of sides) if (isCut && a.side !== b.side) this.net.cut(a.address, b.address);
      }
      this.#cutLater();
    });
  }

  // The end.

  /** All members are equal and up to date, each slot has an owner, and nothing moves. */
  #isSettled(): boolean {
    const isOwned = SLOTS.every((_, i) => this.#groups.some(({ owned }) => owned[i]));
    return (
      isOwned &&
      this.#groups.every((group) => {
        const all = group.hosts.map(({ active }) => active?.parts);
        return all.every((parts) => {
          if (!parts || parts.machine.appliedIndex < group.index) return false;
          const { leaving, arriving, given, old } = parts.machine.slots;
          return leaving === null && arriving === null && given.length + old.size === 0;
        });
      })
    );
  }

  #describe(): string {
    return this.#hosts
      .map(({ host }) => {
        const parts = host.active?.parts;
        if (!parts) return `${host.address} down`;
        const { leaving, arriving, given, old } = parts.machine.slots;
        const moves = { leaving, arriving, given, old: old.size };
        return `${host.address} ${parts.core.role} ${JSON.stringify(moves)}`;
      })
      .join('\n');
  }

  #judge(): void {
    for (const [i, tag] of TAGS.entries()) {
      const owner = best(this.#groups.find(({ owned }) => owned[i])!)!;
      for (const key of [`{${tag}}list`, `{${tag}}watched`]) {
        this.#checkText(key, textAt(owner, key));
      }
      for (const operation of this.#history) {
        const [name, key, , expiry] = operation.plan.commands[0]!;
        if (name !== 'SET' || !key!.startsWith(`{${tag}}`)) continue;
        if (expiry === undefined) this.#checkSingle(owner, operation);
        else this.#checkLife(owner, operation);
      }
    }
    const answered = this.#history.filter(({ reply }) => reply !== null && reply[0] !== '-');
    this.counts.set('acknowledged', answered.length);
  }

  /** The key grows by a text of its own with each write, so its length tells the order. */
  #checkText(key: string, value: string): void {
    const own = this.#history.filter(({ plan }) => plan.commands[0]![1] === key);
    const seen: { readonly at: number; readonly length: number }[] = [];
    for (const operation of own) {
      const { reply, invokedAt, returnedAt } = operation;
      const { token, length } = resultOf(operation, value);
      const times = token === '' ? 0 : value.split(token).length - 1;
      if (times > 1) this.fail(`${key}: ${token} was written twice`);
      if (length === null) {
        const isRefused = reply !== null && !reply.startsWith('-UNKNOWN');
        if (isRefused && times > 0) this.fail(`${key}: ${token} was refused and written: ${reply}`);
        continue;
      }
      if (token !== '' && times === 0) this.fail(`${key}: the write of ${token} is lost`);
      const older = seen.find((one) => one.at < invokedAt && one.length > length);
      if (older !== undefined) {
        this.fail(`${key}: length ${length} at ${invokedAt / 1000} after ${older.length}`);
      }
      if (reply!.startsWith('$') && !value.startsWith(reply!.slice(reply!.indexOf('\n') + 1, -2))) {
        this.fail(`${key}: read what never was`);
      }
      seen.push({ at: returnedAt, length });
    }
  }

  #checkSingle(owner: GroupParts, { plan, reply }: Operation): void {
    const key = plan.commands[0]![1]!;
    const isThere = textAt(owner, key) !== '';
    const deletions = this.#history.filter(({ plan: { commands } }) => {
      return commands[0]![0] === 'DEL' && commands[0]![1] === key;
    });
    const isDeleted = deletions.some((one) => one.reply === ':1\r\n');
    const mayBe = deletions.some((one) => one.reply === null || one.reply.startsWith('-UNKNOWN'));
    if (isThere && isDeleted) this.fail(`${key} was deleted and came back`);
    if (!isThere && !isDeleted && !mayBe && reply === '+OK\r\n') this.fail(`${key} is lost`);
  }

  #checkLife(owner: GroupParts, { plan, reply, invokedAt, returnedAt }: Operation): void {
    const key = plan.commands[0]![1]!;
    if (reply !== '+OK\r\n') return;
    const now = this.events.now;
    const left = owner.machine.keyspace.database(0).expireAt(key) - owner.time.now();
    const [least, most] = [now - returnedAt, now - invokedAt].map((age) => LIFE_MS - age / 1000);
    if (textAt(owner, key) === '') {
      if (most! > LIFE_ERROR_MS) this.fail(`${key} has expired ${Math.round(most!)} ms too early`);
    } else if (left > Math.max(0, least!) + LIFE_ERROR_MS || left < most! - LIFE_ERROR_MS) {
      this.fail(`${key} lives for ${Math.round(left)} ms instead of ${Math.round(most!)}`);
    }
  }
}

/** What an operation has written, and how long the text was then; null if it was not carried out. */
function resultOf(
  { plan, reply, identity }: Operation,
  value: string,
): { token: string; length: number | null } {
  const [name, , added] = plan.commands[0]!;
  if (name === 'GET') {
    if (reply === '$-1\r\n') return { token: '', length: 0 };
    return {
      token: '',
      length: reply?.startsWith('$') ? Number(reply.slice(1, reply.indexOf('\r'))) : null,
    };
  }
  if (name === 'APPEND') {
    const length = reply?.startsWith(':') ? Number(reply.slice(1, -2)) : null;
    const isThere = length === null || value.slice(0, length).endsWith(added!);
    return { token: added!, length: isThere ? length : -1 };
  }
  const written = identity.split(' ').at(-1)!;
  const token = written === '' ? '' : `${written.split(',').at(-2)},`;
  return { token, length: reply === '*1\r\n+OK\r\n' ? written.length : null };
}

/** The member that has applied most. */
function best({ hosts }: Group): GroupParts | null {
  const all = hosts.flatMap(({ active }) => active?.parts ?? []);
  all.sort((a, b) => b.machine.appliedIndex - a.machine.appliedIndex);
  return all[0] ?? null;
}

function isServing(group: Group): boolean {
  return group.hosts.every(
    ({ process, active }) => process?.ready && active?.parts?.core.leader !== '',
  );
}

function textAt({ machine, time }: GroupParts, key: string): string {
  const args = ['GET', key];
  const reply = machine.read(dataCommands.find(args)!, args, 0, time.now());
  return typeof reply === 'string' ? reply : '';
}
