// Decides what the command line of the latest restore does to a shard when it runs again. The
// command line alone proves nothing, because the hosts may have lost the restored cluster since.

import { CliError } from '../../cli/frame/errors.js';
import { parseIsoTime } from '../../platform/time/iso-time.js';
import { shareLineage } from '../../store/backup/lineage.js';
import type { RestoreOrigin, RestoreRecord } from '../hosts/data-protocol.js';
import type { SurveyedNode } from '../hosts/survey.js';
import type { DeployOptions } from '../run.js';
import { clusterOf } from './data-plan.js';
import { newerDataIn, type SourceItem } from './restore-source.js';

const FORCE_ADVICE = 'To set its data aside and restore again, add --force';
const POINT_ADVICE = 'To go back in time, name the point with --at';
const KEEP_ADVICE = 'To keep its data, run "helios-cli deploy --keep-release"';

export interface RepeatFacts {
  readonly record: RestoreRecord;
  readonly shard: { readonly number: number; readonly name: string };
  readonly nodes: readonly SurveyedNode[];
  /** What the source has for this shard now. Empty if it cannot be read. */
  readonly source: readonly SourceItem[];
}

export type RepeatPlan =
  /** Proceeds like a first restore, with all of its checks. */
  | { readonly step: 'restore' }
  /** An interrupted run has passed the checks, but has not put the data in place. */
  | { readonly step: 'resume' }
  /** An interrupted run has put the data in place. */
  | { readonly step: 'finish' }
  | { readonly step: 'keep'; readonly warning: string };

/** Throws CliError if the hosts have the restored cluster, but keeping it would not be a success. */
export function planRepeat(options: DeployOptions, facts: RepeatFacts): RepeatPlan {
  const { record, shard, nodes, source } = facts;
  const isUnderWay = !record.isFinished && record.shards.includes(shard.number);
  if (isUnderWay && !record.installed.includes(shard.number)) return { step: 'resume' };
  const origin = record.origins?.[shard.number] ?? inferOrigin(options, facts);
  const holders = nodes.filter((node) => clusterOf(node) === origin?.cluster);
  if (origin === null || holders.length === 0) return { step: 'restore' };
  if (isUnderWay)
    return { step: holders.some(({ place }) => place === 'listed') ? 'finish' : 'restore' };
  if (options.isForced) return { step: 'restore' };
  const what = `this restore ran at ${record.startedAt}, and ${shard.name} may have later writes`;
  const isServing = holders.some(({ store }) => store?.isServing);
  const obstacle = isServing ? newerDataIn(source, origin) : 'it serves no clients';
  if (obstacle !== '')
    throw new CliError(`${what}, but ${obstacle}.\n${KEEP_ADVICE}. ${FORCE_ADVICE}`);
  const { moment, sources } = options.restore!;
  const advice = moment === null && sources.length === 0 ? POINT_ADVICE : FORCE_ADVICE;
  // A flush cannot be told from queues that workers have drained, so it is a write like any other.
  const emptiness = holders.some(({ store }) => store?.hasData) ? '' : ', although it has no keys';
  return { step: 'keep', warning: `${what}, so it is not restored again${emptiness}. ${advice}` };
}

/**
 * For a record from before 0.9.0, and for a shard that the restore did not replace. Null if the
 * hosts' cluster cannot have come from the source.
 */
function inferOrigin(
  { restore }: DeployOptions,
  { record, nodes, source }: RepeatFacts,
): RestoreOrigin | null {
  const holder =
    nodes.find(({ store }) => store?.isServing) ??
    nodes.find((node) => node.place === 'listed' && clusterOf(node) !== '');
  if (holder === undefined) return null;
  const cluster = clusterOf(holder);
  const others = source.flatMap((item) =>
    item.kind === 'backup' && item.cluster !== cluster ? [item.cluster] : [],
  );
  const ancestor = others.findLast((other) => shareLineage(other, cluster));
  const isUnused = holder.store?.isServing && !holder.store.hasData;
  if (ancestor === undefined && (others.length > 0 || isUnused)) return null;
  return {
    cluster,
    source: ancestor ?? '',
    last: { index: 0, time: parseIsoTime(record.startedAt) },
    hasReachedPoint: restore!.moment !== null,
  };
}
