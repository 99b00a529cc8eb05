// Decides from the leader's gossip attempts whether another shard is reachable. A shard answers
// gossip only while it has a quorum.

/** Longer than a normal failover. */
const UNREACHABLE_AFTER_MS = 3000;
/** A single timeout may be the fault of one member. */
const FAILURES_MIN = 2;

export class ShardFailureDetector {
  /** By shard: its consecutive failures, and when the first of these attempts began. */
  readonly #failureStreaks = new Map<
    string,
    { readonly failures: number; readonly since: number }
  >();

  succeeded(shard: string): void {
    this.#failureStreaks.set(shard, { failures: 0, since: Number.POSITIVE_INFINITY });
  }

  failed(shard: string, startedAt: number): void {
    const { failures = 0, since = startedAt } = this.#failureStreaks.get(shard) ?? {};
    this.#failureStreaks.set(shard, { failures: failures + 1, since: Math.min(since, startedAt) });
  }

  /** Null while the evidence is insufficient. */
  isReachable(shard: string, now: number): boolean | null {
    const streak = this.#failureStreaks.get(shard);
    if (streak === undefined) return null;
    if (streak.failures === 0) return true;
    const isLong = now - streak.since >= UNREACHABLE_AFTER_MS;
    return isLong && streak.failures >= FAILURES_MIN ? false : null;
  }

  /** Discards the evidence on shards that this node no longer gossips with. */
  retain(isWatched: (shard: string) => boolean): void {
    for (const shard of this.#failureStreaks.keys())
      if (!isWatched(shard)) this.#failureStreaks.delete(shard);
  }
}
