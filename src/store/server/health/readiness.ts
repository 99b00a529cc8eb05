// The readiness check behind RAFT.READY and /readyz, which the container health check and
// helios-cluster use.

import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import {
  CONDITION,
  type ConditionSet,
  conditionNames,
  EFFECTS,
  UNREADY,
} from '../../../base/protocol/conditions.js';
import type { Clock } from '../../../platform/time/clock.js';
import type { Group, GroupRequests, GroupView } from '../../replica/group.js';
import { ErrorReply } from '../../resp/reply.js';

/** Shorter than the time limits of most health checks. */
const CHECK_TIMEOUT_MS = 1000;

const NOT_READABLE = new ErrorReply(
  'CLUSTERDOWN This node cannot answer reads: it has no leader, or is still catching up',
);

const BELOW_FLOOR = new ErrorReply(
  `LOADING This node serves no clients until the cluster has feature level ${FLOOR_LEVEL}`,
);

type ReadinessGroup = GroupRequests & GroupView & Pick<Group, 'machine'>;

export class Readiness {
  /** True from start-up until the first successful check; see connection/dispatch/loading.ts. */
  loading = false;
  /** True until the Raft group has started. */
  opening = false;
  waitsForSpace: () => boolean = () => false;
  onLoaded: () => void = () => {};
  readonly #group: ReadinessGroup;
  readonly #clock: Clock;
  /** The read in progress, which concurrent checks share. */
  #pendingCheck: Promise<ErrorReply | null> | null = null;

  constructor(group: ReadinessGroup, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /**
   * Whether commands wait for data. They do not if they are refused for another reason, such as no
   * leader, or no room on the disk.
   */
  get isLoading(): boolean {
    if (!this.loading) return false;
    return this.#group.refusal() === null || this.#group.status().behind;
  }

  /** This node's conditions, including those from before its Raft group has started. */
  get conditions(): ConditionSet {
    const loading = this.loading ? CONDITION.loading : 0;
    const space = this.waitsForSpace() ? CONDITION['awaiting-space'] : 0;
    return this.#group.conditions | loading | space;
  }

  /** Set if loading cannot continue until an operator acts. */
  get obstacle(): ErrorReply | null {
    return firstReply(this.conditions & CONDITION['awaiting-space']);
  }

  /** Null if it accepts writes and answers linearizable reads; otherwise the reason. */
  check(): Promise<ErrorReply | null> {
    const problem = firstReply(this.conditions & UNREADY);
    return problem === null ? this.#checkReady() : Promise.resolve(problem);
  }

  /** Runs a check, and ends the loading state if it succeeds. */
  async tryLoaded(): Promise<boolean> {
    if ((await this.#checkReady()) !== null) return false;
    this.loading = false;
    this.onLoaded();
    return true;
  }

  #checkReady(): Promise<ErrorReply | null> {
    const refusal = this.#group.refusal();
    if (refusal !== null) return Promise.resolve(refusal);
    this.#pendingCheck ??= this.#tryReadBarrier().finally(() => {
      this.#pendingCheck = null;
    });
    return this.#pendingCheck;
  }

  #tryReadBarrier(): Promise<ErrorReply | null> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(CHECK_TIMEOUT_MS, () => resolve(NOT_READABLE));
      const end = (problem: ErrorReply | null): void => {
        timer.cancel();
        resolve(problem);
      };
      const onReadable = (): void =>
        end(this.#group.machine.level < FLOOR_LEVEL ? BELOW_FLOOR : null);
      this.#group.read({ onReadable, onFailed: end });
    });
  }
}

function firstReply(conditions: ConditionSet): ErrorReply | null {
  const [first] = conditionNames(conditions);
  return first === undefined ? null : new ErrorReply(EFFECTS[first].reply!);
}
