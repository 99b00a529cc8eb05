// The events that the data path reports to its supervisor, and the two flags that it reads from the
// supervisor. The supervisor acts through node.ts.

export interface ReplicaObserver {
  /** This node is removed or fenced, so it does not campaign. */
  readonly isGone: boolean;
  /** This node is fenced after `onDiverged`, so its files must stay as they are. */
  readonly hasDiverged: boolean;
  /** A turn has sent its messages, and applies entries next. The membership may have changed. */
  afterSend(): void;
  /** A turn has applied at least one entry. */
  onApplied(): void;
  /** `ReplicaNode.conditions` may have changed. Each turn calls this before it flushes replies. */
  onConditions(): void;
  /** A turn of a sleeping replica ends, so the next tick may be far away. */
  beforeSleep(): void;
  beforeTicks(): void;
  /** `wasAsleep`: the ticks cover a sleep, during which a long script may have run. */
  afterTicks(ticks: number, wasAsleep: boolean): void;
  /** This node has committed entries that the leader lacks. */
  onDiverged(fault: string): void;
}
