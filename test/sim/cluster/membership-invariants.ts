// Checks the invariants about membership and about what a leader assumes of its peers: I12, I14 to
// I17, E4 and M7 (see ../README.md). It remembers the committed memberships by index.

import { allMembers, isJoint, sameMembership } from '../../../src/store/raft/membership.js';
import { rosterMember } from '../../../src/store/raft/roster.js';
import type { Membership, PeerStatus } from '../../../src/store/raft/types.js';
import type { DurableLog } from './durable-log.js';
import type { SimHost, SimProcess } from './host.js';
import type { ObservedState } from './observed-state.js';

export type Hosts = ReadonlyMap<string, { host: SimHost; durable: DurableLog }>;

export class MembershipInvariants {
  readonly #hosts: Hosts;
  /** Reports a violation; does not return. */
  readonly #fail: (what: string) => never;
  readonly #committed: { readonly index: number; readonly membership: Membership }[];
  /** By UUID of a data directory: index of the entry that added it to the group. */
  readonly #addedAtIndex = new Map<string, number>();

  /** The last term in which each leader heard from a quorum. */
  readonly #heardIn = new Map<string, number>();

  constructor(hosts: Hosts, initial: Membership, fail: (what: string) => never) {
    this.#hosts = hosts;
    this.#fail = fail;
    this.#committed = [{ index: 0, membership: initial }];
  }

  /** I14 and I15: each committed membership follows the previous one by a safe step. */
  committed(index: number, next: Membership): void {
    const before = this.#committed.at(-1)!.membership;
    if (!isSafeStep(before, next)) {
      this.#fail(`I14 at ${index}: ${describe(next)} after ${describe(before)}`);
    }
    const gone = next.roster.removed;
    if (before.roster.removed.some((uuid) => !gone.includes(uuid))) {
      this.#fail(`I15 at ${index}: a removed UUID is forgotten`);
    }
    const back = next.roster.members.find(({ uuid }) => gone.includes(uuid));
    if (back !== undefined) this.#fail(`I15 at ${index}: ${back.id} rejoined with a removed UUID`);
    for (const { uuid } of next.roster.members) {
      if (!this.#addedAtIndex.has(uuid)) this.#addedAtIndex.set(uuid, index);
    }
    this.#committed.push({ index, membership: next });
  }

  /** I17: a node's snapshot and committed membership agree with what was committed. */
  checkCommittedState(
    { host, components }: SimProcess,
    observed: ObservedState,
    termAt: (index: number) => number,
  ): void {
    const { core, store } = components!;
    const { snapshot } = store;
    if (snapshot !== null && snapshot.index !== observed.snapshot) {
      observed.snapshot = snapshot.index;
      const term = termAt(snapshot.index);
      if (term >= 0 && term !== snapshot.term) {
        this.#fail(
          `I17 ${host.id}: snapshot at ${snapshot.index} of ${snapshot.term}, not ${term}`,
        );
      }
    }
    const { committedMembership } = core;
    if (committedMembership === observed.committedMembership) return;
    observed.committedMembership = committedMembership;
    const expected = this.#inForceAt(core.commitIndex);
    const joining = allMembers(committedMembership).length === 0;
    if (core.commitIndex === 0 || joining || sameMembership(expected, committedMembership)) return;
    const found = describe(committedMembership);
    this.#fail(`I17 ${host.id} at ${core.commitIndex}: ${found}, not ${describe(expected)}`);
  }

  /** `commitIndex` is that of the whole group. */
  leader(process: SimProcess, observed: ObservedState, commitIndex: number): void {
    const { core } = process.components!;
    const { id } = process.host;
    const status = core.status();
    const own = this.#durableOf(id);
    if (own !== null && status.durableIndex > own) {
      this.#fail(`I12 ${id} counts itself at ${status.durableIndex}, durable ${own}`);
    }
    if (observed.membership === core.membership && !isJoint(core.membership)) {
      const heard = status.peers.filter(({ alive, learner }) => alive && !learner).length;
      const { voters } = core.membership;
      const quorum = (heard + (voters.includes(id) ? 1 : 0)) * 2 > voters.length;
      if (quorum) this.#heardIn.set(id, core.term);
      else if (this.#heardIn.get(id) === core.term) this.#fail(`E4 ${id} leads without a quorum`);
    }
    const members = allMembers(core.membership);
    for (const peer of status.peers) {
      if (!members.includes(peer.id))
        this.#fail(`I15 ${id} counts ${peer.id}, which is not a member`);
      this.#checkPeerProgress(id, core.term, status.lastIndex, peer);
    }
    if (core.membership === observed.membership) return;
    // A new leader may not know yet that an earlier leader's entries are committed.
    const known = Math.max(core.commitIndex, commitIndex);
    const pending = core.tailFrom(known + 1).filter(({ membership }) => membership !== null);
    if (pending.length > 1) this.#fail(`I14 ${id}: ${pending.length} changes are pending`);
    const led = observed.role === 'leader' && observed.term === core.term;
    if (led && observed.membership !== null)
      this.#checkPromotions(id, observed.membership, core.membership);
    observed.membership = core.membership;
  }

  /** I16. Also, a leader must not assume that a peer has entries its disk does not have. */
  #checkPeerProgress(leader: string, term: number, lastIndex: number, peer: PeerStatus): void {
    const { id, match, next } = peer;
    if (match >= next || next - 1 > lastIndex) {
      this.#fail(`I16 ${leader} on ${id}: match ${match}, next ${next}, last ${lastIndex}`);
    }
    const { host } = this.#hosts.get(id)!;
    const core = host.process?.components?.core;
    if (host.damaged || host.corrupt || core === undefined || core.term !== term) return;
    const durable = this.#durableOf(id);
    if (durable !== null && match > durable) {
      this.#fail(`I16 ${leader} assumes that ${id} has ${match}, durable ${durable}`);
    }
  }

  /** M7: a learner that becomes a voter has at least the entry that added it. */
  #checkPromotions(leader: string, before: Membership, now: Membership): void {
    for (const id of now.voters) {
      // The leader may not know yet that this host has just lost its data.
      if (!before.learners.includes(id) || this.#hosts.get(id)!.host.damaged) continue;
      const entered = this.#addedAtIndex.get(rosterMember(now.roster, id)?.uuid ?? '') ?? 0;
      const durable = this.#durableOf(id);
      if (durable !== null && durable < entered) {
        this.#fail(
          `M7 ${leader} promotes ${id}, which has ${durable}, but was added at ${entered}`,
        );
      }
    }
  }

  /** Null if the node does not run. */
  #durableOf(id: string): number | null {
    const known = this.#hosts.get(id)!;
    const components = known.host.process?.components;
    if (components === undefined || components === null) return null;
    return Math.max(known.durable.last, components.store.snapshot?.index ?? 0);
  }

  #inForceAt(index: number): Membership {
    let at = this.#committed.length - 1;
    while (this.#committed[at]!.index > index) at--;
    return this.#committed[at]!.membership;
  }
}

/** Every majority of one membership overlaps with every majority of the other. */
function isSafeStep(before: Membership, next: Membership): boolean {
  if (isJoint(before)) return !isJoint(next) && sameSet(before.voters, next.voters);
  if (isJoint(next)) return sameSet(next.outgoing, before.voters);
  const added = next.voters.filter((id) => !before.voters.includes(id)).length;
  const removed = before.voters.filter((id) => !next.voters.includes(id)).length;
  return added + removed <= 1;
}

function sameSet(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id));
}

function describe({ voters, outgoing, learners }: Membership): string {
  return `${voters}|${outgoing}|${learners}`;
}
