// Collects the reports of all shards.

import { parseSlots } from '../../../../base/protocol/key-slot.js';
import type { ShardNode } from '../../../../base/reports/rebalance-status.js';
import { formatEndpoint } from '../../../../config/endpoint.js';
import { within } from '../../../../platform/time/deadline.js';
import type { RebalancePolicy } from '../../../machine/sharding/rebalance-state.js';
import type { MemberLocation } from '../../../machine/sharding/slot-map.js';
import type { ShardsHost } from '../host.js';
import { ANSWER_MS_MAX, sanitizeErrorMessage } from '../link.js';
import type { BalanceReport, ShardReporter } from './shard-report.js';

export interface SurveyedShard {
  readonly id: string;
  /** In order. For an unavailable shard, the slots that it was last known to own. */
  readonly slots: readonly number[];
  readonly nodes: readonly ShardNode[];
  /** Null if the shard is unavailable, for the reason in `problem`. */
  readonly report: BalanceReport | null;
  readonly problem: string;
}

export interface Survey {
  /** The newest policy that any shard has. */
  readonly policy: RebalancePolicy;
  /** Sorted by id, so that every node computes the same plan. */
  readonly shards: readonly SurveyedShard[];
}

/** Never rejects. */
export async function surveyShards(host: ShardsHost, reporter: ShardReporter): Promise<Survey> {
  const { place, slots, server } = host;
  const reportOf = async (id: string): Promise<BalanceReport> =>
    id === place.id ? reporter.report() : JSON.parse(await host.ask(id, 'BALANCER', 'report'));
  const locations = [place, ...(slots.map?.shards.values() ?? [])];
  locations.sort((a, b) => (a.id < b.id ? -1 : 1));
  const shards = await Promise.all(
    locations.map(async ({ id, members }): Promise<SurveyedShard> => {
      try {
        const report = await within(server.clock, reportOf(id), ANSWER_MS_MAX);
        const owned = parseSlots(report.slots) ?? [];
        const nodes = report.nodes.map((node) => withRecordedAddress(node, members));
        return { id, slots: owned, nodes, report, problem: '' };
      } catch (error) {
        const nodes = members.map((member) => {
          return { id: member.id, address: formatEndpoint(member), leader: false, alive: null };
        });
        const owned = slots.map?.slotsOf(id) ?? [];
        return { id, slots: owned, nodes, report: null, problem: problemOf(error) };
      }
    }),
  );
  const policy = shards
    .flatMap(({ report }) => report?.policy ?? [])
    .reduce((a, b) => (b.version > a.version ? b : a), slots.rebalance.policy);
  return { policy, shards };
}

/** A node that knows no outside address reports 127.0.0.1, which may name another shard here. */
function withRecordedAddress(node: ShardNode, members: readonly MemberLocation[]): ShardNode {
  const recorded = members.find(({ id }) => id === node.id);
  return recorded?.usesReachedHost ? { ...node, address: formatEndpoint(recorded) } : node;
}

function problemOf(error: unknown): string {
  return sanitizeErrorMessage(error).replace(/^ERR /, '');
}
