// Members report their capacities (replica/capacity.ts) when they connect. The smallest capacity
// among the voters is the hard limit of the group, for memory and for the disk.

import type { MemberProfile } from '../../peer/handshake.js';
import type { SupervisionContext } from '../context.js';
import type { PeerCheck } from './peer-check.js';

const MB = 2 ** 20;
/** Machines of one type report slightly different sizes. Down to this ratio they count as equal. */
const SAME_SIZE_RATIO = 15 / 16;
/** A learner replicates slightly past its capacity, so that a pending promotion reaches it. */
const LEARNER_MARGIN = 9 / 8;

/** What a member reports in its greeting; null if it has sent none. */
type CapacityReport = Pick<MemberProfile, 'capacity' | 'diskCapacity'> | null;

function reportedDiskCapacity(greeting: CapacityReport): number {
  const bytes = Number(greeting?.diskCapacity);
  return Number.isSafeInteger(bytes) && bytes >= 0 ? bytes : Number.POSITIVE_INFINITY;
}

/** A member that has not reported its capacity does not limit the group. */
function reportedCapacity(greeting: CapacityReport): number {
  const bytes = Number(greeting?.capacity);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : Number.POSITIVE_INFINITY;
}

export class Capacities {
  readonly own: number;
  readonly ownDisk: number;
  /** The smallest capacity among the voters. A voter that is down counts as it last reported. */
  hardLimit: number;
  /** This node is a learner whose data has outgrown its memory. It ignores the leader. */
  outgrown = false;
  readonly #context: SupervisionContext;
  readonly #peerCheck: PeerCheck;
  readonly #ownReport: CapacityReport;

  constructor(context: SupervisionContext, peerCheck: PeerCheck, own: CapacityReport) {
    this.#context = context;
    this.#peerCheck = peerCheck;
    this.#ownReport = own;
    this.own = reportedCapacity(own);
    this.ownDisk = reportedDiskCapacity(own);
    this.hardLimit = this.own;
    context.replica.limitDisk(this.ownDisk);
  }

  poll(): void {
    const { core, replica, nodeId, logger } = this.#context;
    const smallest = this.#minOfVoters(reportedCapacity);
    this.hardLimit = Number.isFinite(smallest) ? smallest : this.own;
    const smallestDisk = this.#minOfVoters(reportedDiskCapacity);
    replica.limitDisk(Number.isFinite(smallestDisk) ? smallestDisk : this.ownDisk);
    const bytes = this.#memoryNeeded(this.ownDisk);
    const outgrown =
      core.membership.learners.includes(nodeId) &&
      bytes > this.own * LEARNER_MARGIN &&
      this.refusal(nodeId) !== null;
    if (outgrown && !this.outgrown) {
      logger.error('The data has outgrown the memory of this replica; replication has stopped', {
        bytes,
        capacity: this.own,
        next: `restart it with more memory${bytes > replica.dataSize.bytes ? ' or disk' : ''}`,
      });
    }
    this.outgrown = outgrown;
  }

  /**
   * Why a node is too small to join or to vote; null if it is not. A full store is slightly over
   * its limit, so a node as large as the smallest voter is always accepted.
   */
  refusal(id: string, report = this.#reportOf(id)): string | null {
    const capacity = reportedCapacity(report);
    const disk = reportedDiskCapacity(report);
    const bytes = this.#memoryNeeded(disk);
    if (capacity >= bytes) return null;
    const othersDisk = this.#minOfVoters(reportedDiskCapacity, id);
    if (disk < SAME_SIZE_RATIO * othersDisk && bytes > this.#memoryNeeded(othersDisk)) {
      const { externalBytes } = this.#context.replica.dataSize;
      return (
        `${id} has disk capacity for ${Math.floor(disk / MB)} MB of mail, and the cluster holds ` +
        `${Math.ceil(externalBytes / MB)} MB: give it a larger disk, or let the queue drain`
      );
    }
    if (capacity >= SAME_SIZE_RATIO * this.#minOfVoters(reportedCapacity, id)) return null;
    return (
      `${id} has memory for ${Math.floor(capacity / MB)} MB of data, and the cluster holds ` +
      `${Math.ceil(bytes / MB)} MB: give it more memory, or delete keys`
    );
  }

  /** The memory that the data needs on a node with this disk capacity. */
  #memoryNeeded(disk: number): number {
    return this.#context.replica.dataSize.total.memoryBytes(disk);
  }

  #minOfVoters(capacityIn: (report: CapacityReport) => number, except = ''): number {
    const voters = this.#context.core.membership.voters.filter((id) => id !== except);
    return Math.min(...voters.map((id) => capacityIn(this.#reportOf(id))));
  }

  #reportOf(id: string): CapacityReport {
    const { nodeId, links } = this.#context;
    if (id === nodeId) return this.#ownReport;
    return this.#peerCheck.lastGreeting(id) ?? links.identityOf(id);
  }
}
