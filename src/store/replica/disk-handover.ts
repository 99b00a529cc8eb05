// Transfers leadership away from a member whose disk is slow or short of space, while the disks of
// a quorum are not. A leader whose disk has stalled resigns instead (disk-monitor.ts).

import { priorityOf } from '../raft/placement.js';
import { majority } from '../raft/quorum.js';
import type { DiskHandicap, DiskMonitor } from './disk-monitor.js';
import type { GroupContext } from './group-context.js';

/** The other members get this long to report that they have the same problem. */
const GRACE_MS = 2000;
/** The delay between attempts. Leading may be what slows a disk, so leadership could circulate. */
const COOL_DOWN_MS: Readonly<Record<DiskHandicap, number>> = {
  slow: 60_000,
  'short of space': 10_000,
};

type HandoverContext = Pick<GroupContext, 'core' | 'logger'>;
type DiskComparison = Pick<DiskMonitor, 'handicap' | 'betterVoters'>;

export class DiskHandover {
  readonly #context: HandoverContext;
  readonly #disks: DiskComparison;
  /** Monotonic ms. */
  #handicappedSince = Number.POSITIVE_INFINITY;
  #attemptedAt = Number.NEGATIVE_INFINITY;
  #commitIndexAtPoll = 0;

  constructor(context: HandoverContext, disks: DiskComparison) {
    this.#context = context;
    this.#disks = disks;
  }

  poll(now: number): void {
    const { core, logger } = this.#context;
    const { handicap } = this.#disks;
    const caughtUpIndex = this.#commitIndexAtPoll;
    this.#commitIndexAtPoll = core.commitIndex;
    this.#handicappedSince =
      handicap === null ? Number.POSITIVE_INFINITY : Math.min(this.#handicappedSince, now);
    if (handicap === null || !core.membershipSettled) return;
    if (now - this.#handicappedSince < GRACE_MS) return;
    if (now - this.#attemptedAt < COOL_DOWN_MS[handicap]) return;
    const member = this.#chooseSuccessor(this.#disks.betterVoters(handicap), caughtUpIndex);
    if (member === undefined || !core.transferLeadership(member)) return;
    this.#attemptedAt = now;
    logger.warn('Transferring leadership to a voter with a healthier disk', {
      member,
      disk: handicap,
    });
  }

  #chooseSuccessor(candidates: readonly string[], caughtUpIndex: number): string | undefined {
    const { peers, transferee, membership } = this.#context.core.status();
    const { voters, roster } = membership;
    const live = peers.filter(
      ({ id, alive, state }) => alive && state === 'replicate' && candidates.includes(id),
    );
    if (transferee !== '' || live.length < majority(voters.length)) return undefined;
    return live
      .filter(({ match }) => match >= caughtUpIndex)
      .sort((a, b) => priorityOf(roster, b.id) - priorityOf(roster, a.id))[0]?.id;
  }
}
