// Checks the invariants listed in ../README.md on real nodes, after every event that changed a
// node's Raft core, on that node. Those about membership are in membership-invariants.ts. The
// checker sees all nodes at once and remembers the whole run: who led each term, who voted for
// whom, and which entry was committed at each index.

import type { LoggedRecord, LogRecord } from '../../../src/store/base/log-entry.js';
import { keyspaceDigest } from '../../../src/store/commands/digest.js';
import { decodeRaft } from '../../../src/store/peer/raft-codec.js';
import { isJoint, membershipOf } from '../../../src/store/raft/membership.js';
import { majority } from '../../../src/store/raft/quorum.js';
import type { Entry, Membership } from '../../../src/store/raft/types.js';
import { AnnouncementInvariants } from './announcement-invariants.js';
import type { SimProcess } from './host.js';
import { findTtlViolation } from './key-times.js';
import { type Hosts, MembershipInvariants } from './membership-invariants.js';
import { ObservedState } from './observed-state.js';

/** What the checker remembers of an entry. The fingerprint includes the entry's random seed. */
interface SeenEntry {
  readonly print: string;
  readonly prevTerm: number;
}

/** Number of entries between digest comparisons. */
const DIGEST_EVERY = 32;

const RAFT_FRAME = 4;
const VOTE_RESPONSE = 3;
const APPEND_RESPONSE = 6;

export class InvariantError extends Error {}

export class Invariants {
  /** committed[i]: the entry at index i; index 0 is a placeholder. */
  readonly committed: (LogRecord | null)[] = [null];
  /** By index: when the entry was first committed, in simulated microseconds. */
  readonly committedAt: number[] = [0];
  /** When the entry with this index and term was made, microseconds. */
  readonly #madeAt = new Map<string, number>();
  /** The newest committed membership. */
  membership: Membership;
  readonly #committedIn: number[] = [0];
  readonly #leaders = new Map<number, string>();
  /** The last leader that all members followed. */
  #followed = '';
  readonly #entries = new Map<string, SeenEntry>();
  readonly #votes = new Map<string, string>();
  /** The highest term in which each host has answered a vote request or an append. */
  readonly #promised = new Map<string, number>();
  readonly #digests = new Map<number, string>();
  /** Keyed by Raft core, because a process can replace its core without restarting. */
  readonly #observedStates = new WeakMap<object, ObservedState>();
  readonly #hosts: Hosts;
  readonly #membershipInvariants: MembershipInvariants;
  readonly #announcements = new AnnouncementInvariants((what) => this.fail(what));
  readonly #byAddress: ReadonlyMap<string, string>;
  /** Microseconds. */
  now: () => number = () => 0;
  /** True if no fault so far justifies a leader change. */
  leaderStays: () => boolean = () => false;

  constructor(hosts: Hosts, initial: Membership) {
    this.#hosts = hosts;
    this.membership = initial;
    this.#membershipInvariants = new MembershipInvariants(hosts, initial, (what) =>
      this.fail(what),
    );
    this.#byAddress = new Map([...hosts].map(([id, { host }]) => [host.address, id]));
  }

  get commitIndex(): number {
    return this.committed.length - 1;
  }

  /** Called after each event of this process. */
  check(process: SimProcess): void {
    const { components } = process;
    if (components === null) return;
    let observed = this.#observedStates.get(components.core);
    if (observed === undefined) {
      observed = this.#startObserving(process);
      this.#observedStates.set(components.core, observed);
    }
    if (!observed.hasChanged(components)) return;
    this.#followLog(process, observed);
    this.#checkIndexOrder(process, observed);
    if (components.core.role === 'leader') this.#checkLeader(process, observed);
    if (components.core.commitIndex > observed.commit) this.#checkCommit(process, observed);
    if (components.machine.appliedIndex > observed.applied) this.#checkApplied(process, observed);
    this.#membershipInvariants.checkCommittedState(
      process,
      observed,
      (index) => this.committed[index]?.term ?? -1,
    );
    if (components.core.role === 'leader') {
      this.#membershipInvariants.leader(process, observed, this.commitIndex);
    }
    this.#noteAdmission(process);
    process.host.inForce = components.core.membership;
    observed.update(components);
  }

  #noteAdmission({ host, components }: SimProcess): void {
    const { core, machine } = components!;
    if (core.admission !== 'admitted') return;
    host.admitted = true;
    // The host counts as undamaged again once it has every entry committed so far.
    if (
      host.damaged &&
      !host.damageUnread &&
      core.role !== 'leader' &&
      machine.appliedIndex >= this.commitIndex
    ) {
      host.damaged = false;
    }
  }

  /** The host's term and vote are lost, so what it answered before no longer binds it. */
  wiped(id: string): void {
    this.#promised.delete(id);
  }

  /** Inspects what one node's raft link sends to another, for the promises made in responses. */
  sent(fromAddress: string, toAddress: string, bytes: Uint8Array): void {
    if (bytes.length < 14 || bytes[4] !== RAFT_FRAME) return;
    if (bytes[5] !== VOTE_RESPONSE && bytes[5] !== APPEND_RESPONSE) return;
    const from = this.#byAddress.get(fromAddress);
    const to = this.#byAddress.get(toAddress);
    if (from === undefined || to === undefined) return;
    const body = Buffer.from(bytes.buffer, bytes.byteOffset + 5, bytes.length - 5);
    const message = decodeRaft(body, from, to, () => 'no entries here');
    if (typeof message === 'string') return;
    this.#promised.set(from, Math.max(this.#promised.get(from) ?? 0, message.term));
    if (message.type === 'voteResponse' && message.granted) this.#checkVote(from, to, message.term);
    else if (message.type === 'appendResponse' && message.accepted) {
      this.#checkAcceptance(from, message.term, message.index);
    }
  }

  /** Checks key lifetimes at the end of a run in which most clocks were correct. */
  checkLifetimes(): void {
    const fault = findTtlViolation(this.committed, this.#madeAt);
    if (fault !== '') this.fail(fault);
  }

  fail(what: string): never {
    throw new InvariantError(what);
  }

  #checkVote(voter: string, candidate: string, term: number): void {
    const key = `${voter}/${term}`;
    const before = this.#votes.get(key);
    if (before !== undefined && before !== candidate) {
      this.fail(`I13 ${voter} voted for ${before} and ${candidate} in term ${term}`);
    }
    this.#votes.set(key, candidate);
  }

  #checkAcceptance(follower: string, term: number, index: number): void {
    const { host, durable } = this.#hosts.get(follower)!;
    const components = host.process?.components;
    if (components === undefined || components === null || components.core.term !== term) return;
    // The entry was synced before the file rotted, and the disk no longer shows it.
    if (host.damageUnread) return;
    if (durable.beforeItsTerm > 0) {
      this.fail(`I13 ${follower} had entry ${durable.beforeItsTerm} on disk before its term`);
    }
    if (index > Math.max(durable.last, components.store.snapshot?.index ?? 0)) {
      this.fail(`I13 ${follower} accepted ${index}, durable ${durable.last}`);
    }
  }

  /** A process started: its term must be at least the highest one it answered in before. */
  #startObserving(process: SimProcess): ObservedState {
    const { id } = process.host;
    const { core, machine } = process.components!;
    const promised = this.#promised.get(id) ?? 0;
    if (core.term < promised) {
      this.fail(`I9 ${id} restarted in term ${core.term} after it answered in term ${promised}`);
    }
    // The log may be a new one, if the old one was set aside.
    const { durable } = this.#hosts.get(id)!;
    durable.reread();
    this.#announcements.watch(process, durable);
    const observed = new ObservedState(core.commitIndex, machine.appliedIndex);
    this.#compareDigest(process, machine.appliedIndex);
    return observed;
  }

  /** I3: index and term identify an entry, and through the previous term everything before it. */
  #followLog(process: SimProcess, observed: ObservedState): void {
    const { core } = process.components!;
    const { lastIndex } = core;
    let from = lastIndex + 1;
    let tail: readonly Entry<LoggedRecord>[] = [];
    let step = 4;
    while (from > 1) {
      from = Math.max(1, from - step);
      step *= 4;
      tail = core.tailFrom(from);
      const first = tail[0];
      if (first === undefined || first.index > from) break;
      if (observed.terms.get(first.index) === first.term) break;
    }
    observed.truncateTo(lastIndex);
    let previous = -1;
    for (const entry of tail) {
      const prevTerm = previous;
      if (observed.terms.get(entry.index) !== entry.term) this.#checkLogMatching(entry, prevTerm);
      observed.terms.set(entry.index, entry.term);
      previous = entry.term;
    }
  }

  #checkLogMatching(entry: Entry<LoggedRecord>, prevTerm: number): void {
    const { record } = entry.body;
    const key = `${entry.index}/${entry.term}`;
    const print = fingerprint(record);
    const seen = this.#entries.get(key);
    if (seen === undefined) {
      this.#entries.set(key, { print, prevTerm });
      this.#madeAt.set(key, this.now());
      return;
    }
    if (seen.print !== print) this.fail(`I3 two entries at ${key}`);
    if (prevTerm >= 0 && seen.prevTerm >= 0 && prevTerm !== seen.prevTerm) {
      this.fail(`I3 before ${key}: terms ${seen.prevTerm} and ${prevTerm}`);
    }
  }

  /** I9 within one process, and I10. */
  #checkIndexOrder(process: SimProcess, observed: ObservedState): void {
    const { core, machine, store } = process.components!;
    const { id } = process.host;
    const hasRegressed =
      core.term < observed.term ||
      core.commitIndex < observed.commit ||
      // Corrupt data is rebuilt from an earlier entry.
      (machine.appliedIndex < observed.applied && !process.host.corrupt);
    if (hasRegressed) {
      const now = `${core.term} ${core.commitIndex} ${machine.appliedIndex}`;
      this.fail(`I9 ${id} went back: term, commit, applied ${observed.describe()} to ${now}`);
    }
    const snapshot = store.snapshot?.index ?? 0;
    const ordered =
      snapshot <= core.commitIndex &&
      core.commitIndex <= core.lastIndex &&
      core.appliedIndex <= core.commitIndex;
    if (!ordered) {
      const { appliedIndex, commitIndex, lastIndex } = core;
      this.fail(`I10 ${id}: not ${snapshot} <= ${appliedIndex} <= ${commitIndex} <= ${lastIndex}`);
    }
    if (core.fault !== '') this.fail(`${id} reports a fault: ${core.fault}`);
  }

  #checkLeader(process: SimProcess, observed: ObservedState): void {
    const { core } = process.components!;
    const { id } = process.host;
    const known = this.#leaders.get(core.term);
    if (known !== undefined && known !== id) this.fail(`I1 ${known} and ${id} lead ${core.term}`);
    if (this.#followed !== '' && known === undefined && this.leaderStays()) {
      this.fail(`E5 ${id} leads term ${core.term} in place of ${this.#followed}`);
    }
    if (this.#isFollowedByAll(id, core.term)) this.#followed = id;
    const led = observed.role === 'leader' && observed.term === core.term;
    if (led && core.lastIndex < observed.last) this.fail(`I2 leader ${id} lost entries`);
    if (!led) this.#checkLeaderCompleteness(process, observed);
    this.#leaders.set(core.term, id);
  }

  #isFollowedByAll(id: string, term: number): boolean {
    return [...this.#hosts.values()].every(({ host }) => {
      const core = host.process?.components?.core;
      return core?.leader === id && core.term === term;
    });
  }

  /** I4: a new leader has everything that was committed in earlier terms. */
  #checkLeaderCompleteness(process: SimProcess, observed: ObservedState): void {
    const { core } = process.components!;
    const first = core.status().firstIndex;
    for (let index = this.commitIndex; index >= first; index--) {
      if (this.#committedIn[index]! >= core.term) continue;
      if (observed.terms.get(index) !== this.committed[index]!.term) {
        const who = `leader ${process.host.id} of term ${core.term}`;
        this.fail(`I4 ${who} lacks committed entry ${index}`);
      }
    }
  }

  /** I6, I7, I11. */
  #checkCommit(process: SimProcess, observed: ObservedState): void {
    const { core } = process.components!;
    const { id } = process.host;
    const before = this.membership;
    const counting = this.#countingTerm(process, observed);
    let first = false;
    for (const entry of observed.afterCommit(process.components!)) {
      if (entry.index > core.commitIndex) break;
      const known = this.committed[entry.index];
      if (known === undefined || known === null) {
        first = true;
        this.#commitFirst(entry, counting, id);
      } else if (known.term !== entry.term || known.seed !== entry.body.record.seed) {
        this.fail(`I6 ${id} committed another entry at ${entry.index}`);
      }
    }
    if (core.commitIndex > this.commitIndex) {
      this.fail(`${id} committed ${core.commitIndex}, which it does not have`);
    }
    if (!first) return;
    const term = observed.terms.get(core.commitIndex);
    if (this.#leaders.get(term ?? counting) !== id) {
      this.#checkFollowerCommit(process, observed, before);
      return;
    }
    if (term !== counting)
      this.fail(`I11 ${id} in term ${counting} counted an entry of term ${term}`);
    // A leader counts with the membership that was in force before this event.
    const led =
      observed.role === 'leader' && observed.term === counting && observed.membership !== null;
    const inForce = led ? [observed.membership!] : [core.membership, before];
    // A change of one voter takes effect when it is appended, and may complete a quorum at once.
    if (led && isSingleStep(observed.membership!, core.membership)) inForce.push(core.membership);
    const isDurable = (index: number, by: Membership): boolean =>
      this.#durableOn(by, index, observed.terms.get(index) ?? counting);
    if (inForce.some((membership) => isDurable(core.commitIndex, membership))) return;
    // Once the joint membership is committed, the leader can commit more entries in the same event,
    // counting with the membership that follows it.
    const joint = led && isJoint(observed.membership!) ? this.#lastChange(process) : 0;
    const continued = joint > 0 && !isJoint(core.membership);
    if (continued && isDurable(joint, inForce[0]!) && isDurable(core.commitIndex, core.membership))
      return;
    const durable = [...this.#hosts].map(([each, known]) => `${each} ${known.durable.last}`);
    const sets = inForce.map(({ voters, outgoing }) => `${voters}/${outgoing}`);
    this.fail(
      `I7 ${id} committed ${core.commitIndex} without a durable quorum of ${sets.join(' or ')}; ` +
        `durable: ${durable.join(', ')}`,
    );
  }

  /** I7, I11 and A2 for a follower that is the first to commit an entry. */
  #checkFollowerCommit(process: SimProcess, observed: ObservedState, membership: Membership): void {
    const { core } = process.components!;
    const { commitIndex: index, id } = core;
    // The entry may have left the log already. A newer term may have begun in the same event.
    const { term } = this.committed[index]!;
    if (term !== core.term && term !== observed.term) {
      this.fail(`I11 ${id} in term ${core.term} counted an entry of term ${term}`);
    }
    this.#announcements.checkCommit(id, term, index);
    if (this.membership !== membership) this.fail(`A2 ${id} committed a membership first`);
    const pair = membershipOf([id, this.#leaders.get(term)!], []);
    if (!this.#durableOn(membership, index, term) || !this.#durableOn(pair, index, term)) {
      this.fail(`I7 follower ${id} committed ${index} without a durable quorum`);
    }
  }

  /**
   * Index of the newest membership entry that this node has committed and still has in its log; 0
   * for none.
   */
  #lastChange(process: SimProcess): number {
    const { core } = process.components!;
    let found = 0;
    for (const { index, membership } of core.tailFrom(core.status().firstIndex)) {
      if (index > core.commitIndex) break;
      if (membership !== null) found = index;
    }
    return found;
  }

  /**
   * In one event a leader may handle an acknowledgement first and a message of a newer term later.
   */
  #countingTerm(process: SimProcess, observed: ObservedState): number {
    const { core } = process.components!;
    const deposed = observed.role === 'leader' && observed.term < core.term;
    return deposed && core.role !== 'leader' ? observed.term : core.term;
  }

  #commitFirst(entry: Entry<LoggedRecord>, term: number, id: string): void {
    if (entry.index !== this.committed.length) {
      this.fail(`${id} committed ${entry.index} after ${this.commitIndex}`);
    }
    // A node reuses the memory of entries that have left its log.
    this.committed.push({ ...entry.body.record, payload: Buffer.from(entry.body.record.payload) });
    this.committedAt.push(this.now());
    this.#committedIn.push(term);
    if (entry.membership === null) return;
    this.#membershipInvariants.committed(entry.index, entry.membership);
    this.membership = entry.membership;
  }

  #durableOn(membership: Membership, index: number, term: number): boolean {
    const holds = (id: string): boolean => {
      const known = this.#hosts.get(id);
      if (known === undefined) return false;
      // A damaged host may have acknowledged the entry before it lost its data. The fault atlas
      // allows this for a minority only.
      if (known.host.damaged) return true;
      if (known.durable.termAt(index) === term) return true;
      const snapshot = known.host.process?.components?.store.snapshot;
      return snapshot !== null && snapshot !== undefined && snapshot.index >= index;
    };
    return [membership.voters, membership.outgoing].every(
      (half) => half.length === 0 || half.filter(holds).length >= majority(half.length),
    );
  }

  /** I5: members with the same applied index have the same state. */
  #checkApplied(process: SimProcess, observed: ObservedState): void {
    const { machine } = process.components!;
    const now = Math.floor(machine.appliedIndex / DIGEST_EVERY);
    if (now === Math.floor(observed.applied / DIGEST_EVERY)) return;
    this.#compareDigest(process, machine.appliedIndex);
  }

  #compareDigest(process: SimProcess, index: number): void {
    const { machine } = process.components!;
    if (index === 0 || index !== machine.appliedIndex || process.host.corrupt) return;
    const digest = digestOf(process);
    const known = this.#digests.get(index);
    if (known !== undefined && known !== digest) {
      this.fail(`I5 ${process.host.id} differs at ${index}: ${digest} and ${known}`);
    }
    this.#digests.set(index, digest);
  }
}

/** Digest of all state that replies can depend on. */
export function digestOf(process: SimProcess): string {
  const { machine } = process.components!;
  const { time, parts } = machine.dumpState();
  const keys = Buffer.from(keyspaceDigest(machine.keyspace)).toString('hex');
  return `${keys}/${time}/${JSON.stringify(parts)}`;
}

function fingerprint(record: LogRecord): string {
  return `${record.kind}/${record.time}/${record.seed}/${record.payload.length}`;
}

/** Whether exactly one voter is added or removed, so that all majorities overlap. */
function isSingleStep(from: Membership, to: Membership): boolean {
  const changed = [...from.voters, ...to.voters].filter(
    (id) => from.voters.includes(id) !== to.voters.includes(id),
  );
  return changed.length === 1 && !isJoint(from) && !isJoint(to);
}
