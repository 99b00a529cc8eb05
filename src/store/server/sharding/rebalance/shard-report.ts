// What a shard reports about itself to the rebalancer: slots, migrations, memory and load.

import { formatSlots, SLOTS } from '../../../../base/protocol/key-slot.js';
import type {
  RunningTransfer,
  ShardNode,
  ShardResources,
} from '../../../../base/reports/rebalance-status.js';
import { formatEndpoint } from '../../../../config/endpoint.js';
import { settledWithin } from '../../../../platform/time/deadline.js';
import type { FullTarget, RebalancePolicy } from '../../../machine/sharding/rebalance-state.js';
import type { Handover, OutgoingMigration } from '../../../machine/sharding/slot-state.js';
import { effectiveMaxmemory } from '../../info/memory-limit.js';
import type { MemberReport } from '../../info/report.js';
import { readBarrier } from '../../read-barrier.js';
import type { Server } from '../../server.js';
import { stallReason } from '../condition.js';
import type { ShardsHost } from '../host.js';
import { roomForMigration } from '../target-memory.js';

/** After this time, a migration that did not fit is tried again: its keys may have shrunk. */
const FULL_TARGET_MS = 30_000;
const LOAD_MAX_AGE_MS = 1000;
/** Reports share a link with migrations, so they must not wait long for a slow member. */
const LOAD_WAIT_MS = 50;
/** A member that has been silent for this long is not reported as alive. */
const SILENT_MS = 2000;

export interface BalanceReport {
  readonly policy: RebalancePolicy;
  readonly slots: string;
  readonly lastAttempt: number;
  readonly outgoing: readonly RunningTransfer[];
  /** The source of the incoming migration, or empty. */
  readonly incoming: string;
  /** True while the shard deletes the keys that a migration left behind. */
  readonly isDeleting: boolean;
  /** False for a new shard, until the cluster's users, settings and functions have arrived. */
  readonly hasSharedState: boolean;
  /** The bytes that a migration may add. */
  readonly room: number;
  readonly fullTargets: readonly FullTarget[];
  readonly nodes: readonly ShardNode[];
  readonly usage: ShardResources;
  readonly laggingReplicas?: readonly string[];
  readonly isImporting?: boolean;
  readonly isExporting?: boolean;
}

export class ShardReporter {
  readonly #host: ShardsHost;
  #opsPerSecond = 0;
  #sampledAt = Number.NEGATIVE_INFINITY;

  constructor(host: ShardsHost) {
    this.#host = host;
  }

  /** Reflects every entry that was committed before the call. Rejects without a quorum. */
  async report(): Promise<BalanceReport> {
    const { server, slots } = this.#host;
    const { group, clock } = server;
    await settledWithin(clock, this.#sampleLoad(), LOAD_WAIT_MS);
    await readBarrier(server);
    if (slots.map !== null && slots.self === '') {
      throw new Error('it was restored and has not claimed its slots');
    }
    const { policy, fullTargets } = slots.rebalance;
    const limit = effectiveMaxmemory(server);
    return {
      policy,
      slots: slots.map?.textOf(slots.self) ?? `0-${SLOTS - 1}`,
      lastAttempt: slots.lastAttempt,
      outgoing: outgoingMigrations(this.#host),
      incoming: slots.arriving?.group ?? '',
      isDeleting: slots.old.size > 0,
      hasSharedState: slots.common.completeVersion > 0,
      room: roomForMigration(server),
      fullTargets: fullTargets.filter(({ at }) => Math.abs(group.now() - at) < FULL_TARGET_MS),
      laggingReplicas: slots.condition.laggingReplicas,
      isImporting: group.machine.imports.status !== null,
      isExporting: group.machine.exports.parts.length > 0,
      nodes: localNodes(server),
      usage: {
        keys: slots.keyspace.size,
        memory: slots.keyspace.bytes,
        memory_limit: Number.isFinite(limit) ? limit : 0,
        ops_per_second: this.#opsPerSecond,
      },
    };
  }

  async #sampleLoad(): Promise<void> {
    const { group, clock } = this.#host.server;
    if (clock.monotonic() - this.#sampledAt < LOAD_MAX_AGE_MS) return;
    this.#sampledAt = clock.monotonic();
    // The report of a starting member is empty.
    const texts = [...(await group.reports.ask()).values()].filter((text) => text !== '');
    this.#opsPerSecond = texts
      .map((text) => JSON.parse(text) as MemberReport)
      .reduce((sum, member) => sum + member.reads_per_second + member.writes_per_second, 0);
  }
}

/** The members of this node's shard: the leader first, and dead nodes last. */
export function localNodes({ group, topology }: Server): readonly ShardNode[] {
  const silent = group.membership().members.filter(({ silentMs }) => (silentMs ?? 0) >= SILENT_MS);
  const nodes = topology.members.map((member) => {
    const { id, isAdvertised } = member;
    const alive = isAdvertised && !silent.some((each) => each.id === id);
    return { id, address: formatEndpoint(member), leader: alive && id === group.leaderId, alive };
  });
  const rank = ({ leader, alive }: ShardNode): number => Number(leader) + Number(alive);
  return nodes.sort((a, b) => rank(b) - rank(a) || (a.id < b.id ? -1 : 1));
}

function outgoingMigrations(host: ShardsHost): readonly RunningTransfer[] {
  const { self, leaving, given } = host.slots;
  const describe = (
    { group, slots }: OutgoingMigration | Handover,
    state: RunningTransfer['state'],
  ): RunningTransfer => ({
    from: self,
    to: group,
    count: slots.size,
    slots: formatSlots(slots),
    state,
    problem: stallReason(host),
  });
  const transfers = given.map((each) => describe(each, 'given'));
  if (leaving !== null) transfers.push(describe(leaving, leaving.frozen ? 'deciding' : 'copying'));
  return transfers;
}
