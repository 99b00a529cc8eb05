// A node's capacity is the amount of data that fits into its memory. Members report it when they
// connect, and the smallest capacity among the voters is the hard limit of the group.

import type { ProcessInfo } from '../../platform/process.js';
import type { Config } from '../settings/load.js';
import type { GroupContext } from './group-context.js';
import type { PeerCheck } from './membership/peer-check.js';

const MB = 2 ** 20;
/** Memory that does not depend on the data: the runtime, buffers, Lua and the script reserve. */
const PROCESS_OVERHEAD_BYTES = 256 * MB;
/** The part of V8's heap limit that data cannot use: the young generation, code and the reserve. */
const HEAP_OVERHEAD_BYTES = 112 * MB;
/** Machines of one type report slightly different sizes. Down to this ratio they count as equal. */
const SAME_SIZE_RATIO = 15 / 16;
/** A learner replicates slightly past its capacity, so that a pending promotion reaches it. */
const LEARNER_MARGIN = 9 / 8;

type MemorySettings = Pick<Config, 'memoryLimit' | 'memoryCapacity'>;
type MemoryFacts = Pick<ProcessInfo, 'totalMemory' | 'heapLimit'>;

/**
 * Data gets half of the available memory. The other half is for garbage, copy-on-write during a
 * snapshot, the tail of the log, and a snapshot from the leader, which loads beside the data.
 */
export function estimateCapacity(settings: MemorySettings, process: MemoryFacts): number {
  if (settings.memoryCapacity > 0) return settings.memoryCapacity;
  const memory = settings.memoryLimit || process.totalMemory;
  const heap = process.heapLimit ?? Number.POSITIVE_INFINITY;
  const inMemory = Math.max((memory - PROCESS_OVERHEAD_BYTES) / 2, memory / 8);
  const inHeap = Math.max(((heap - HEAP_OVERHEAD_BYTES) * 2) / 3, heap / 8);
  return Math.max(1, Math.floor(Math.min(inMemory, inHeap) / MB)) * MB;
}

/** The capacity in a greeting. Members before 0.4.0 report none and do not limit the group. */
export function reportedCapacity(
  greeting: { readonly capacity?: string | undefined } | null,
): number {
  const bytes = Number(greeting?.capacity);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : Number.POSITIVE_INFINITY;
}

export class Capacities {
  readonly own: number;
  /** The smallest capacity among the voters. A voter that is down counts as it last reported. */
  hardLimit: number;
  /** This node is a learner whose data has outgrown its memory. It ignores the leader. */
  outgrown = false;
  readonly #context: GroupContext;
  readonly #peerCheck: PeerCheck;

  constructor(context: GroupContext, peerCheck: PeerCheck, own: number) {
    this.#context = context;
    this.#peerCheck = peerCheck;
    this.own = own;
    this.hardLimit = own;
  }

  poll(): void {
    const { core, machine, nodeId, logger } = this.#context;
    const smallest = this.#minVoterCapacity('');
    this.hardLimit = Number.isFinite(smallest) ? smallest : this.own;
    const outgrown =
      core.membership.learners.includes(nodeId) &&
      machine.keyspace.bytes > this.own * LEARNER_MARGIN &&
      this.refusal(nodeId) !== null;
    if (outgrown && !this.outgrown) {
      logger.error('The data has outgrown the memory of this replica; replication has stopped', {
        bytes: machine.keyspace.bytes,
        capacity: this.own,
        next: 'restart it with more memory',
      });
    }
    this.outgrown = outgrown;
  }

  /**
   * Why a node is too small to join or to vote; null if it is not. A full store is slightly over
   * its limit, so a node as large as the smallest voter is always accepted.
   */
  refusal(id: string, capacity = this.#capacityOf(id)): string | null {
    const { bytes } = this.#context.machine.keyspace;
    if (capacity >= bytes || capacity >= SAME_SIZE_RATIO * this.#minVoterCapacity(id)) return null;
    return (
      `${id} has memory for ${Math.floor(capacity / MB)} MB of data, and the cluster holds ` +
      `${Math.ceil(bytes / MB)} MB: give it more memory, or delete keys`
    );
  }

  #minVoterCapacity(except: string): number {
    const voters = this.#context.core.membership.voters.filter((id) => id !== except);
    return Math.min(...voters.map((id) => this.#capacityOf(id)));
  }

  #capacityOf(id: string): number {
    const { nodeId, links } = this.#context;
    if (id === nodeId) return this.own;
    return reportedCapacity(this.#peerCheck.lastGreeting(id) ?? links.identityOf(id));
  }
}
