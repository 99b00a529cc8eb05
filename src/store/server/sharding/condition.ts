// Watches this shard's read replicas and outgoing migrations. A read replica that misses a
// migration, or the first GROUPS ADD, lacks more than recent writes when it is promoted.

import { REPLY_PHRASES } from '../../../base/protocol/error-replies.js';
import { pause } from '../../../platform/time/deadline.js';
import type { MemberInfo } from '../../replica/group.js';
import type { Server } from '../server.js';
import type { ShardsHost } from './host.js';
import { RefusedError } from './link.js';

const CHECK_MS = 250;
/** A read replica with more lag is far behind. */
const LAG_MS_MAX = 5000;
/** Shorter failures, such as a failover of the target, do not count as a stall. */
const STALL_MS = 1000;
/** Another shard may be waiting for the reply meanwhile, so this is below the link's timeout. */
const CATCH_UP_MS = 1500;
const POLL_MS = 50;

function readReplicas(members: readonly MemberInfo[]): readonly MemberInfo[] {
  return members.filter(({ role, promote, spare }) => role === 'learner' && !promote && !spare);
}

/** Rejects unless all read replicas soon have every entry that this node has applied. */
export async function awaitReadReplicas({ clock, group, members }: Server): Promise<void> {
  if (readReplicas(group.membership().members).length === 0) return;
  const index = group.appliedIndex;
  const deadline = clock.monotonic() + CATCH_UP_MS;
  for (;;) {
    const behind = readReplicas(await members.list())
      .filter(({ connected, match }) => !connected || match < index)
      .map(({ id }) => id);
    if (behind.length === 0) return;
    if (clock.monotonic() > deadline) {
      throw new RefusedError(
        `ERR read replicas are unreachable or behind (${behind.join(', ')}) and would serve all ` +
          `slots if promoted: start or remove them, or ${REPLY_PHRASES.forceOverrides} ` +
          '(helios-cli: --force)',
      );
    }
    await pause(clock, POLL_MS);
  }
}

/** Keeps the replicated ShardCondition up to date. */
export class ConditionRecorder {
  readonly #host: ShardsHost;
  /** The last error in delivering a decision. */
  undelivered: { readonly number: number; readonly reason: string } | null = null;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #failingSince: number | null = null;

  constructor(host: ShardsHost) {
    this.#host = host;
  }

  /** The leader calls this regularly. `now` is in monotonic ms. */
  async update(now: number): Promise<void> {
    const { server, slots } = this.#host;
    const { group } = server;
    if (now - this.#checkedAt < CHECK_MS) return;
    this.#checkedAt = now;
    const stall = this.#stallReason(now);
    const lagging = readReplicas(group.membership().members)
      .filter(({ connected, lagMs = 0 }) => !connected || lagMs > LAG_MS_MAX)
      .map(({ id }) => id);
    const recorded = slots.condition;
    if (stall === recorded.stall && lagging.join() === recorded.laggingReplicas.join()) return;
    await this.#host.write('condition', stall, ...lagging);
  }

  #stallReason(now: number): string {
    const { slots, problem } = this.#host;
    const isUndelivered = slots.given.some(({ number }) => number === this.undelivered?.number);
    const copyProblem = slots.leaving === null ? '' : problem;
    const reason = isUndelivered ? this.undelivered!.reason : copyProblem;
    this.#failingSince = reason === '' ? null : (this.#failingSince ?? now);
    return now - (this.#failingSince ?? now) >= STALL_MS ? reason : '';
  }
}

/** Why an outgoing migration is stalled, on any member; empty if it is not. */
export function stallReason({ leads, problem, slots }: ShardsHost): string {
  return (leads && slots.leaving !== null && problem) || slots.condition.stall;
}
