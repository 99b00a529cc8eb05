// Checks the invariants listed in ../README.md on the Raft core alone, after every event, on the
// node that acted. It sees all nodes at once and remembers the whole run: who led each term, and
// which entry was committed at each index.

import { isVoter } from '../../../src/store/raft/membership.js';
import type { Message } from '../../../src/store/raft/messages.js';
import { majority } from '../../../src/store/raft/quorum.js';
import type { Entry, Membership, RaftStatus, SnapshotMeta } from '../../../src/store/raft/types.js';
import type { SimulatedNode } from './node.js';
import type { Body } from './store.js';

interface SeenEntry {
  readonly body: Body;
  readonly prevTerm: number;
}

/**
 * Messages that need no durable state: a pre-vote changes nothing, and requests and refusals may be
 * forgotten.
 */
const NEEDS_NO_DURABLE_STATE: ReadonlySet<string> = new Set([
  'preVote',
  'preVoteResponse',
  'readIndex',
  'readIndexResponse',
]);

export class Checker {
  readonly #nodes: readonly SimulatedNode[];
  readonly #leaders = new Map<number, string>();
  readonly #entries = new Map<string, SeenEntry>();
  readonly #votes = new Map<string, string>();
  /** The highest announced index, by follower and term. */
  readonly #announced = new Map<string, number>();
  /** committed[i]: the entry at index i; index 0 is a placeholder. */
  readonly committed: (Entry<Body> | null)[] = [null];
  /** The term in which each of them was committed. */
  readonly #committedIn: number[] = [0];
  readonly #initial: Membership;

  constructor(nodes: readonly SimulatedNode[], initial: Membership) {
    this.#nodes = nodes;
    this.#initial = initial;
  }

  get commitIndex(): number {
    return this.committed.length - 1;
  }

  /** I3: index and term identify an entry and, through the previous term, everything before it. */
  appended(entry: Entry<Body>, prevTerm: number): void {
    const key = `${entry.index}/${entry.term}`;
    const seen = this.#entries.get(key);
    if (seen === undefined) this.#entries.set(key, { body: entry.body, prevTerm });
    else if (seen.body !== entry.body || seen.prevTerm !== prevTerm)
      this.fail(`I3 log matching at ${key}`);
  }

  /** I5: the entry applied at an index is the committed one. */
  applied(node: string, entry: Entry<Body>): void {
    const committed = this.committed[entry.index];
    if (committed?.body !== entry.body || committed.term !== entry.term) {
      this.fail(`I5 ${node} applied something else at ${entry.index}`);
    }
  }

  /** I12 and I13: a message leaves only when the state it depends on is durable. */
  sent(node: SimulatedNode, message: Message<Body>): void {
    const { store } = node;
    const { hardState } = store;
    if (!NEEDS_NO_DURABLE_STATE.has(message.type) && hardState.term < message.term) {
      this.fail(
        `I13 ${node.id} sent ${message.type} of term ${message.term}, durable ${hardState.term}`,
      );
    }
    if (message.type === 'voteResponse' && message.granted) {
      const key = `${node.id}/${message.term}`;
      const before = this.#votes.get(key);
      if (before !== undefined && before !== message.to) this.fail(`I13 ${key} voted twice`);
      this.#votes.set(key, message.to);
      if (hardState.term === message.term && hardState.vote !== message.to) {
        this.fail(`I13 ${node.id} granted ${message.to} without a durable vote`);
      }
    }
    if (message.type === 'announcement') {
      const { to, term, index } = message;
      if (index > store.lastIndex) this.fail(`A1 ${node.id} announced ${index} before its sync`);
      const key = `${to}/${term}`;
      this.#announced.set(key, Math.max(index, this.#announced.get(key) ?? 0));
    }
    // In a later term the entry may have been truncated again, so late acceptances are not checked.
    const current = hardState.term === message.term;
    if (message.type !== 'appendResponse' || !message.accepted || !current) return;
    if (message.index > store.lastIndex) {
      this.fail(`I13 ${node.id} accepted ${message.index}, durable ${store.lastIndex}`);
    }
  }

  /** I17: a snapshot's term and membership are those of its index. */
  snapshot(meta: SnapshotMeta): void {
    const entry = this.committed[meta.index];
    if (entry === undefined || (entry !== null && entry.term !== meta.term)) {
      this.fail(`I17 snapshot at ${meta.index} has term ${meta.term}`);
    }
    const expected = JSON.stringify(this.#membershipAt(meta.index));
    if (JSON.stringify(meta.membership) !== expected)
      this.fail(
        `I17 membership at ${meta.index}: ${JSON.stringify(meta.membership)} not ${expected}`,
      );
  }

  /** A read must see all entries up to `floor`, the highest commit index when it was requested. */
  read(node: string, index: number, floor: number): void {
    if (index < floor) this.fail(`stale read at ${node}: index ${index}, committed ${floor}`);
  }

  /**
   * Checks everything else on one node after it acted. `before` is its status at the previous check
   * of the same process.
   */
  check(node: SimulatedNode, before: RaftStatus | null): RaftStatus {
    const status = node.core!.status();
    if (status.fault !== '') this.fail(`${node.id} fault: ${status.fault}`);
    this.#checkIndexOrder(node, status);
    if (before !== null) this.#checkMonotonicity(status, before);
    if (status.role === 'leader') this.#checkLeader(node, status, before);
    const floor = before?.commitIndex ?? node.store.snapshot.index;
    if (status.commitIndex > floor) this.#checkCommit(node, status, before, floor);
    if (node.core!.canReadNow && status.appliedIndex < this.commitIndex) {
      this.fail(`${node.id} may read now at ${status.appliedIndex} of ${this.commitIndex}`);
    }
    return status;
  }

  fail(what: string): never {
    throw new Error(what);
  }

  /** I10. */
  #checkIndexOrder(node: SimulatedNode, s: RaftStatus): void {
    const installing = s.appliedIndex < s.firstIndex - 1;
    const ordered =
      (installing || s.appliedIndex <= s.durableIndex) &&
      s.appliedIndex <= s.commitIndex &&
      s.commitIndex <= s.lastIndex &&
      s.durableIndex <= s.lastIndex &&
      s.firstIndex <= s.lastIndex + 1;
    if (!ordered) this.fail(`I10 order at ${s.id}: ${JSON.stringify(s)}`);
    if (s.durableIndex > node.store.lastIndex) {
      this.fail(
        `I12 ${s.id} assumes that ${s.durableIndex} is durable, the disk has ${node.store.lastIndex}`,
      );
    }
  }

  /** I9 within one process. Across restarts, I13 checks the durable term and vote. */
  #checkMonotonicity(now: RaftStatus, before: RaftStatus): void {
    const kept =
      now.term >= before.term &&
      (now.term > before.term || before.vote === '' || now.vote === before.vote) &&
      now.commitIndex >= before.commitIndex &&
      now.appliedIndex >= before.appliedIndex;
    if (!kept) this.fail(`I9 ${now.id} went back: ${JSON.stringify({ before, now })}`);
  }

  #checkLeader(node: SimulatedNode, s: RaftStatus, before: RaftStatus | null): void {
    const known = this.#leaders.get(s.term);
    if (known !== undefined && known !== s.id)
      this.fail(`I1 ${known} and ${s.id} lead term ${s.term}`);
    const led = before?.role === 'leader' && before.term === s.term;
    if (led && s.lastIndex < before.lastIndex) this.fail(`I2 leader ${s.id} lost entries`);
    if (!led) this.#checkLeaderCompleteness(node, s);
    this.#leaders.set(s.term, s.id);
    for (const peer of s.peers) {
      if (peer.match >= peer.next || peer.next - 1 > Math.max(s.lastIndex, peer.match)) {
        this.fail(`I16 ${s.id}: ${JSON.stringify(peer)} last ${s.lastIndex}`);
      }
    }
  }

  /** I4: a new leader has everything that was committed in earlier terms. */
  #checkLeaderCompleteness(node: SimulatedNode, s: RaftStatus): void {
    for (let index = s.firstIndex; index <= this.commitIndex; index++) {
      if (this.#committedIn[index]! >= s.term) break;
      if (node.log.get(index)?.term !== this.committed[index]!.term) {
        this.fail(`I4 leader ${s.id} of term ${s.term} lacks committed entry ${index}`);
      }
    }
  }

  /** I6, I7, I11. */
  #checkCommit(node: SimulatedNode, s: RaftStatus, before: RaftStatus | null, from: number): void {
    const isFollower = s.role !== 'leader' && before?.role !== 'leader';
    if (isFollower && s.commitIndex > this.commitIndex) this.#checkFollowerCommit(node, s);
    for (let index = Math.max(from + 1, s.firstIndex); index <= s.commitIndex; index++) {
      const entry = node.log.get(index);
      if (entry === undefined) this.fail(`${s.id} committed ${index} and does not have it`);
      const known = this.committed[index];
      if (known === undefined || known === null) {
        if (index !== this.committed.length) this.fail(`${s.id} committed ${index} after a gap`);
        if (isFollower && entry.membership !== null) this.fail(`A2 ${s.id} commits a membership`);
        this.committed.push(entry);
        this.#committedIn.push(s.term);
      } else if (known.term !== entry.term || known.body !== entry.body) {
        this.fail(`I6 ${s.id} committed another entry at ${index}`);
      }
    }
    if (s.role !== 'leader') return;
    const term = node.log.get(s.commitIndex)?.term;
    if (term !== s.term) this.fail(`I11 ${s.id} in term ${s.term} counted an entry of ${term}`);
    const inForce = [s.membership, before?.membership ?? s.membership];
    if (!inForce.some((membership) => this.#durableOn(membership, s.commitIndex, s.term))) {
      this.fail(`I7 ${s.id} committed ${s.commitIndex} without a durable quorum`);
    }
  }

  /** A2, I7 and I11 for a follower that is the first to commit an entry. */
  #checkFollowerCommit(node: SimulatedNode, { id, term, commitIndex: index }: RaftStatus): void {
    if (index > (this.#announced.get(`${id}/${term}`) ?? 0)) {
      this.fail(`A2 ${id} commits ${index} first, without an announcement`);
    }
    if (node.log.get(index)?.term !== term) this.fail(`I11 ${id} counted an entry of another term`);
    if (!this.#durableOn(this.membership, index, term)) {
      this.fail(`I7 follower ${id} committed ${index} without a durable quorum`);
    }
  }

  /**
   * The commit may itself have changed the membership in force, so both the old and the new one are
   * accepted.
   */
  #durableOn(membership: Membership, index: number, term: number): boolean {
    return [membership.voters, membership.outgoing].every((half) => {
      const holds = (node: SimulatedNode): boolean =>
        half.includes(node.id) && node.store.holds(index, term);
      return half.length === 0 || this.#nodes.filter(holds).length >= majority(half.length);
    });
  }

  #membershipAt(index: number): Membership {
    for (let i = index; i > 0; i--) {
      const membership = this.committed[i]?.membership;
      if (membership) return membership;
    }
    return this.#initial;
  }

  /** The newest committed membership. */
  get membership(): Membership {
    return this.#membershipAt(this.commitIndex);
  }

  isVoter(id: string): boolean {
    return isVoter(this.membership, id);
  }
}
