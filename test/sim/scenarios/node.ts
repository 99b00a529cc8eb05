// One node of a scenario: a core, its disk, and the driver's work (see Ready in
// store/raft/ready.ts). Each step happens only when a verb asks for it. A crash keeps what was
// flushed and, of the rest, as many records as the scenario says.

import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import { Rng } from '../../../src/store/base/rng.js';
import { RaftCore } from '../../../src/store/raft/core.js';
import { allMembers } from '../../../src/store/raft/membership.js';
import type { Message } from '../../../src/store/raft/messages.js';
import type { Ready } from '../../../src/store/raft/ready.js';
import { initialRoster, withMember } from '../../../src/store/raft/roster.js';
import type {
  Admission,
  Entry,
  HardState,
  Membership,
  RaftConfig,
  Roster,
  SnapshotMeta,
} from '../../../src/store/raft/types.js';
import {
  type Body,
  changeText,
  entriesText,
  entryText,
  hardStateText,
  membershipText,
  snapshotText,
} from './describe.js';
import type { Trace } from './trace.js';

/** Returns `jitter` for each random choice, or the largest allowed value. */
class ScriptedRng extends Rng {
  jitter = 0;
  #firstReadId: number;

  constructor(firstReadId: number) {
    super(1);
    this.#firstReadId = firstReadId;
  }

  override below(bound: number): number {
    // The only large choice is the first id of forwarded reads, which differs after each restart.
    return bound > 2 ** 20 ? this.#firstReadId : Math.min(this.jitter, bound - 1);
  }
}

/** A record of the ordered stream to the disk. A torn write keeps only the first ones. */
type DiskRecord =
  | { readonly kind: 'hardState'; readonly hardState: HardState }
  | { readonly kind: 'entry'; readonly entry: Entry<Body> }
  | { readonly kind: 'admitted' }
  | { readonly kind: 'install'; readonly meta: SnapshotMeta };

interface Write {
  readonly number: number;
  readonly token: number;
  readonly records: readonly DiskRecord[];
  readonly afterwards: readonly Message<Body>[];
}

/** What a node uses of the scenario's world. */
export interface NodeEnvironment {
  readonly trace: Trace;
  post(message: Message<Body>): void;
  /** A read got this index; -1: refused. */
  readAnswered(node: string, id: number, index: number): void;
  /** The roster of these members with the UUIDs of their disks. */
  rosterOf(ids: readonly string[]): Roster;
}

export interface Disk {
  /** Created with the data directory. */
  uuid: string;
  admission: Admission;
  hardState: HardState;
  snapshot: SnapshotMeta;
  entries: Entry<Body>[];
}

/** Length of a tick in ms, for leases. */
export const TICK_MS = 100;

export interface Settings extends Omit<RaftConfig, 'uuid' | 'lease'> {
  /** Duration of promises and of the leader's lease in ms; null without leases. */
  readonly leaseMs: { readonly promise: number; readonly duration: number } | null;
}

export class ScenarioNode {
  readonly id: string;
  readonly disk: Disk;
  readonly #config: Settings;
  readonly #trace: Trace;
  readonly #world: NodeEnvironment;
  #core: RaftCore<Body> | null = null;
  #rng = new ScriptedRng(0);
  #incarnation = 0;
  #writes: Write[] = [];
  #written = 0;
  #commitIndex = 0;
  #membership = '';
  /** The node's monotonic clock in ms; continues while the node is paused or down. */
  #clock = 0;
  paused = false;
  /** Work that `stabilize` does not do for this node. */
  readonly held = new Set<string>();
  /** Peers that need a snapshot. */
  snapshotRequests: string[] = [];
  /** Entries applied since the last start. */
  applied: Entry<Body>[] = [];

  constructor(config: Settings, disk: Disk, world: NodeEnvironment) {
    this.id = config.id;
    this.disk = disk;
    this.#config = config;
    this.#trace = world.trace;
    this.#world = world;
  }

  passTime(ms: number): void {
    this.#clock += ms;
  }

  get running(): boolean {
    return this.#core !== null;
  }

  /** Running and not paused. */
  get awake(): boolean {
    return this.running && !this.paused;
  }

  get core(): RaftCore<Body> {
    if (this.#core === null) throw new Error(`${this.id} is not running`);
    return this.#core;
  }

  set jitter(ticks: number) {
    this.#rng.jitter = ticks;
  }

  start(): void {
    const { jitter } = this.#rng;
    this.#rng = new ScriptedRng(1000 * ++this.#incarnation);
    this.#rng.jitter = jitter;
    const { hardState, snapshot, entries, admission, uuid } = this.disk;
    const firstRoster = (initial: Membership): Roster => this.#world.rosterOf(allMembers(initial));
    const boot = { hardState, snapshot, entries: [...entries], admission, firstRoster };
    const bodyOf = (kind: string): string => kind;
    const { leaseMs, ...rest } = this.#config;
    const startedAt = this.#clock;
    const config: RaftConfig =
      leaseMs === null
        ? { ...rest, uuid }
        : {
            ...rest,
            uuid,
            lease: { promiseMs: leaseMs.promise, durationMs: leaseMs.duration, startedAt },
          };
    this.#core = new RaftCore<Body>(config, boot, this.#rng, bodyOf);
    this.#writes = [];
    this.#written = 0;
    this.applied = [];
    this.snapshotRequests = [];
    this.#commitIndex = snapshot.index;
    this.#membership = membershipText(this.#core.membership);
  }

  /** Stops the node. The first `kept` unflushed records reach the disk. */
  crash(kept: number): void {
    const pending = this.#writes.flatMap(({ records }) => records);
    for (const record of pending.slice(0, kept)) this.#persist(record);
    const lost = Math.max(0, pending.length - kept);
    this.#trace.event(`${this.id} crashes, ${lost} of ${pending.length} unflushed records lost`);
    this.#core = null;
    this.#writes = [];
    this.paused = false;
    this.held.clear();
  }

  /** Calls the core and traces a change of the membership. */
  act<T>(what: (core: RaftCore<Body>) => T): T {
    this.core.advance(this.#clock);
    const result = what(this.core);
    const membership = membershipText(this.core.membership);
    if (membership !== this.#membership) {
      this.#membership = membership;
      this.#trace.event(`${this.id} now follows ${membership}`);
    }
    return result;
  }

  /** True if the core had work for the driver. */
  processReady(): boolean {
    let any = false;
    for (;;) {
      const ready = this.act((core) => core.takeReady());
      if (ready === null) return any;
      any = true;
      this.#handleReady(ready);
    }
  }

  #handleReady(ready: Ready<Body>): void {
    const { id } = this;
    if (ready.fault !== '') this.#trace.event(`${id} FAULT: ${ready.fault}`);
    if (ready.change !== null) this.#trace.event(`${id} ${changeText(ready.change)}`);
    for (const message of ready.messages) this.#world.post(message);
    this.#submit(ready);
    for (const read of ready.reads) {
      const answer = read.index < 0 ? 'is refused' : `may run at ${read.index}`;
      this.#trace.event(`${id} read ${read.id} ${answer}`);
      this.#world.readAnswered(id, read.id, read.index);
    }
    for (const peer of ready.sendSnapshotTo) {
      this.snapshotRequests.push(peer);
      this.#trace.event(`${id} wants to stream a snapshot to ${peer}`);
    }
    if (ready.commitIndex > this.#commitIndex) {
      this.#commitIndex = ready.commitIndex;
      this.#trace.event(`${id} commits up to ${ready.commitIndex}`);
    }
  }

  #submit(ready: Ready<Body>): void {
    const records: DiskRecord[] = [];
    const texts: string[] = [];
    if (ready.hardState !== null) {
      records.push({ kind: 'hardState', hardState: ready.hardState });
      texts.push(hardStateText(ready.hardState));
    }
    if (ready.admitted) {
      records.push({ kind: 'admitted' });
      this.#trace.event(`${this.id} is admitted`);
    }
    for (const entry of ready.entries) records.push({ kind: 'entry', entry });
    if (ready.admitted) texts.push('admitted');
    if (ready.entries.length > 0) texts.push(entriesText(ready.entries));
    if (ready.snapshot !== null) {
      records.push({ kind: 'install', meta: ready.snapshot });
      texts.push(`install ${snapshotText(ready.snapshot)}`);
    }
    const { token, afterDurable } = ready;
    if (records.length === 0 && afterDurable.length === 0) return;
    const number = ++this.#written;
    this.#writes.push({ number, token, records, afterwards: afterDurable });
    const what = texts.length === 0 ? 'nothing' : texts.join(', ');
    const then = afterDurable.map(({ type, to }) => `${type} to ${to}`).join(', ');
    this.#trace.step(`${this.id} writes #${number}: ${what}${then === '' ? '' : `; then ${then}`}`);
  }

  get unflushed(): number {
    return this.#writes.length;
  }

  /** Completes the oldest `count` writes and does what depends on them. */
  flush(count: number): void {
    for (const write of this.#writes.splice(0, count)) {
      for (const record of write.records) this.#persist(record);
      this.#trace.step(`${this.id} flushed #${write.number}`);
      if (write.token > 0) this.act((core) => core.appended(write.token));
      for (const message of write.afterwards) this.#world.post(message);
      for (const record of write.records) if (record.kind === 'install') this.#install(record.meta);
    }
  }

  /** Reports a completed write again. */
  repeatCompletion(token: number): void {
    this.act((core) => core.appended(token));
  }

  #persist(record: DiskRecord): void {
    const { disk } = this;
    if (record.kind === 'hardState') {
      disk.hardState = record.hardState;
    } else if (record.kind === 'admitted') {
      disk.admission = 'admitted';
    } else if (record.kind === 'entry') {
      const { index } = record.entry;
      disk.entries = disk.entries.filter((old) => old.index < index);
      disk.entries.push(record.entry);
    } else {
      disk.snapshot = record.meta;
      disk.entries = [];
    }
  }

  #install(meta: SnapshotMeta): void {
    this.#trace.event(`${this.id} installed ${snapshotText(meta)}`);
    this.#commitIndex = Math.max(this.#commitIndex, meta.index);
    this.act((core) => core.snapshotInstalled(meta));
  }

  /** True if there were entries to apply. */
  apply(): boolean {
    const { core } = this;
    const entries = core.entriesFrom(core.appliedIndex + 1, Number.MAX_SAFE_INTEGER);
    if (entries.length === 0) return false;
    this.#trace.event(`${this.id} applies ${entriesText(entries)}`);
    this.applied.push(...entries);
    this.act(() => core.applied(entries.at(-1)!.index));
    return true;
  }

  /** Takes a snapshot of everything applied; the last `keep` entries stay in memory. */
  compact(keep: number): void {
    const { core, disk } = this;
    const meta = core.snapshotMeta(core.appliedIndex);
    disk.snapshot = meta;
    disk.entries = disk.entries.filter((entry) => entry.index > meta.index);
    this.act(() => core.compact(meta, meta.index + 1 - keep));
    this.#trace.event(
      `${this.id} took ${snapshotText(meta)}, log from ${core.status().firstIndex}`,
    );
  }

  logLines(): string[] {
    const { firstIndex, lastIndex } = this.core.status();
    const entries = this.core.tailFrom(firstIndex);
    if (entries.length === 0) return [`${this.id} log empty after ${lastIndex}`];
    return entries.map((entry) => `${this.id} ${entryText(entry)}`);
  }
}

/** The disk of a member with a log of these terms or, without terms, of a new node. */
export function newDisk(uuid: string, membership: Membership, terms: readonly number[]): Disk {
  const entries = terms.map((term, at): Entry<Body> => {
    const index = at + 1;
    const body = `old${index}`;
    return { index, term, kind: 'batch', size: 10, body, membership: null };
  });
  return {
    uuid,
    admission: terms.length === 0 ? 'new' : 'admitted',
    hardState: { term: terms.at(-1) ?? 0, vote: '' },
    snapshot: { index: 0, term: 0, membership },
    entries,
  };
}

/** The roster of these nodes with the UUIDs of their disks. */
export function rosterFromDisks(disks: readonly (readonly [id: string, disk: Disk])[]): Roster {
  let roster = { ...initialRoster([]), level: FLOOR_LEVEL };
  for (const [id, { uuid }] of disks) {
    roster = withMember(roster, { id, uuid, key: '', address: `${id}:7000`, promote: true });
  }
  return roster;
}
