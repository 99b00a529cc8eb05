// Compares the data that the hosts have with what a run would leave there. One rule covers every
// step that would discard acknowledged writes: unless the operator asked for exactly that, the plan
// has an objection, which names the way to keep the data.

import { parseIsoTime } from '../../platform/time/iso-time.js';
import { shareLineage } from '../../store/backup/lineage.js';
import type { TimedIndex } from '../../store/backup/moment.js';
import type { ClusterRestoreOptions } from '../cli/deploy-restore.js';
import type { RestoreOrigin } from '../hosts/data-protocol.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { clusterText, writeText } from '../rollout/plan-text.js';
import { type DeployOptions, isSelected, type PlanVerdict } from '../run.js';

const SAFE_VOTERS_MIN = 3;
const EMPTY_ADVICE = 'To restore, add --restore. To start without data, add --allow-empty';

/** The data that a restore has loaded for a shard. */
export interface RestoredShard extends RestoreOrigin {
  readonly keys: number;
}

export interface ShardFacts {
  /** For messages. */
  readonly name: string;
  /** Its listed, leaving and former nodes. */
  readonly nodes: readonly SurveyedNode[];
  /** `installed` if an interrupted run has already put the restored data in place. */
  readonly restored: RestoredShard | 'installed' | null;
  /** This run continues a restore, whose first run has passed these checks. */
  readonly resumesRestore: boolean;
  /** The directory knows that the shard has served clients. */
  readonly hasServed: boolean;
  /** Of a cluster that serves no clients. `hidden` if --skip-backup keeps the run from looking. */
  readonly newestBackup: { readonly backup: string; readonly ends: string } | 'hidden' | null;
}

export interface ShardPlan extends PlanVerdict {
  readonly outcome: 'kept' | 'new' | 'restored' | 'deleted';
  /** The cluster that its nodes must report afterwards; empty if that is not known yet. */
  readonly cluster: string;
}

export function planShard(options: DeployOptions, shard: ShardFacts): ShardPlan {
  if (options.goal === 'uninstall') return planUninstallation(options, shard);
  const plan = shard.restored === null ? planStart(options, shard) : planRestore(options, shard);
  return { ...plan, warnings: [...plan.warnings, ...voterWarnings(options, shard, plan)] };
}

/** True if the latest state is wanted, and the cluster of the backups, `source`, still serves it. */
export function needsNoRestore(
  { moment, sources }: ClusterRestoreOptions,
  serving: string | undefined,
  source: string | undefined,
): boolean {
  return serving !== undefined && serving === source && moment === null && sources.length === 0;
}

function planUninstallation(options: DeployOptions, { nodes }: ShardFacts): ShardPlan {
  const objections = nodes
    .filter((node) => options.deletesData && isTarget(options, node))
    .filter(({ found }) => found?.isForeign && found.data !== null)
    .map(
      (node) =>
        `${nameOf(node)} has the data of another deployment's ${clusterText(clusterOf(node))}.\n` +
        'To keep it, omit --delete-data',
    );
  const outcome = options.deletesData ? 'deleted' : 'kept';
  return { outcome, cluster: '', warnings: [], objections };
}

function planRestore(options: DeployOptions, shard: ShardFacts): ShardPlan {
  const { nodes, name } = shard;
  const restored = shard.restored!;
  const plan = { outcome: 'restored', warnings: [], objections: [] } as const;
  if (restored === 'installed') return { ...plan, cluster: mainCluster(listedIn(nodes)) };
  const { cluster } = restored;
  // The first run may have ended before it stopped the old nodes, which have accepted writes since.
  const servesData = nodes.some(({ store }) => store?.isServing && store.hasData);
  if (shard.resumesRestore && !servesData) return { ...plan, cluster };
  const warnings = nodes
    .filter(({ found }) => found?.data?.damage)
    .map((node) => `the data of ${nameOf(node)} cannot be fully read: ${node.found!.data!.damage}`);
  const objections = runningFormerHosts(nodes);
  const [newest] = nodes
    .filter((node) => hasOtherWrites(node, restored))
    .sort((a, b) => (lastWriteOf(b)?.time ?? 0) - (lastWriteOf(a)?.time ?? 0));
  if (newest !== undefined) {
    const what = isRelated(newest, restored)
      ? `newer data than the backup, which ends ${writeText(restored.last)}`
      : 'the data of another cluster than the backup';
    const last = lastWriteOf(newest);
    const loss = `${nameOf(newest)} has ${what}${last ? `. Its last write was ${writeText(last)}` : ''}`;
    if (options.restore!.moment !== null) warnings.push(`--at sets writes aside: ${loss}`);
    else objections.push(`${loss}.\n${keepingAdvice(name, nodes, newest)}`);
  } else if (options.restore!.moment === null) {
    objections.push(...hiddenWriteObjections(nodes, restored));
    if (options.restore!.sources.length > 0) warnings.push(...laterBackupWarnings(shard, restored));
  }
  return { ...plan, cluster, warnings, objections };
}

/** The backup stays where it is, so the restore discards nothing. */
function laterBackupWarnings({ newestBackup }: ShardFacts, { last }: RestoredShard): string[] {
  if (newestBackup === null || newestBackup === 'hidden') return [];
  const { backup, ends } = newestBackup;
  if (parseIsoTime(ends) <= last.time) return [];
  return [
    `${backup} ends at ${ends}, and may have later writes than --from. To get them, restore ` +
      'that backup instead',
  ];
}

/** For a shard whose readable files have no write that the restored data lacks. */
function hiddenWriteObjections(nodes: readonly SurveyedNode[], restored: RestoredShard): string[] {
  const damaged = nodes.filter(
    ({ found, store }) => found?.data?.mayHideWrites && !store?.isServing,
  );
  if (damaged.length === 0) return [];
  const voters = nodes.filter((node) => node.role === 'voter' || wasVoter(node));
  const intact = voters.filter(
    (node) => wasVoter(node) && lastWriteOf(node) !== null && !node.found!.data!.mayHideWrites,
  );
  // Every acknowledged write is on at least one node of any quorum.
  const isRuledOut =
    intact.length > voters.length / 2 &&
    [...intact, ...damaged].every((node) => clusterOf(node) === restored.source);
  if (isRuledOut) return [];
  return [
    `the unreadable files of ${damaged.map(nameOf).join(', ')} may have newer data than the ` +
      `backup, which ends ${writeText(restored.last)}.\nTo keep that data, repair the disk or ` +
      'put the files back, and run "helios-cli deploy --keep-release"',
  ];
}

/** True if the node has, or may accept at any moment, writes that the restored data lacks. */
function hasOtherWrites(node: SurveyedNode, restored: RestoredShard): boolean {
  if (node.store?.isServing) return node.store.hasData;
  const last = lastWriteOf(node);
  if (last === null) return false;
  const isLater = clusterOf(node) === restored.source && last.index > restored.last.index;
  return isLater || last.time > restored.last.time || !isRelated(node, restored);
}

function isRelated(node: SurveyedNode, { source }: RestoredShard): boolean {
  return source === '' || clusterOf(node) === '' || shareLineage(clusterOf(node), source);
}

function keepingAdvice(name: string, nodes: readonly SurveyedNode[], newest: SurveyedNode): string {
  const { id, host, found } = newest;
  if (nodes.some(({ store }) => store?.isServing)) {
    return (
      `To keep the data that ${name} serves, copy keys with "helios-cli restore --match". To go ` +
      'back in time, name the point with --at'
    );
  }
  const voters = nodes.filter((node) => node.place !== 'former' && wasVoter(node));
  const holders = voters.filter((node) => clusterOf(node) === clusterOf(newest));
  // The replacements of lost hosts are listed beside them, so the larger side is the old size.
  const leaving = nodes.filter(({ place, role }) => place === 'leaving' && role === 'voter');
  const listed = listedIn(nodes).filter(({ role }) => role === 'voter');
  if (holders.length > Math.max(leaving.length, listed.length) / 2)
    return 'To keep that data, start its nodes, and run "helios-cli deploy --keep-release"';
  const start = found?.service === 'stopped' ? `start helios-atlasd on ${host}, ` : '';
  return (
    `To keep that data, ${start}run "helios-cli --host ${host} recover ${id}", and then ` +
    '"helios-cli deploy --keep-release"'
  );
}

/** For a shard that starts with whatever its hosts have. */
function planStart(options: DeployOptions, shard: ShardFacts): ShardPlan {
  const { nodes } = shard;
  const current = nodes.filter(({ place }) => place !== 'former');
  const listed = listedIn(nodes);
  const isEmpty = listed.every(({ found }) => found !== null && found.data === null);
  const isNew = isEmpty && !current.some(({ store }) => store?.isServing);
  const cluster = isNew ? '' : mainCluster(current);
  const plan = { outcome: isNew ? 'new' : 'kept', cluster, warnings: [], objections: [] } as const;
  const moved = nodes.filter((node) => node.place === 'former' && isSelected({ options }, node));
  if (options.allowsEmpty) {
    const isCertain = current.every((node) => [cluster, ''].includes(clusterOf(node)));
    return { ...plan, cluster: isCertain ? cluster : '' };
  }
  if (isNew) return { ...plan, ...emptyStartVerdict(shard) };
  const objections = [
    ...runningFormerHosts(moved),
    ...(hasFormedOwnCluster(current) ? oldDataObjections(shard) : []),
    ...listed
      .filter((node) => isTarget(options, node) && ![cluster, ''].includes(clusterOf(node)))
      // A node without keys leaves its own cluster when it joins.
      .filter(({ store }) => !store?.isServing || store.keys > 0)
      .map(
        (node) =>
          `${nameOf(node)} has the data of ${clusterText(clusterOf(node))}, but ${shard.name} is ` +
          `${clusterText(cluster)}.\nCheck hosts.yaml. If the host is right, stop its node and ` +
          'move its data directory away',
      ),
  ];
  return { ...plan, objections, cluster: objections.length > 0 ? '' : cluster };
}

/** Empty nodes form a new cluster, which looks healthy and serves none of the earlier data. */
function emptyStartVerdict(shard: ShardFacts): PlanVerdict {
  const { name, nodes, hasServed, newestBackup } = shard;
  const objections = [
    ...nodes
      .filter(({ place, found }) => place === 'former' && (found ? found.data : hasServed))
      .map((node) => `${movedText(node)}. The new host is empty.\n${moveAdvice(node)}`),
    ...oldDataObjections(shard),
  ];
  const loss = `${name} has served clients before, but its hosts have no data`;
  if (objections.length > 0) return { objections, warnings: [] };
  if (newestBackup === 'hidden') {
    // New hosts often cannot read the old backups yet, which is a reason to add --skip-backup.
    if (hasServed)
      objections.push(`${loss}, and --skip-backup hides its backups.\n${EMPTY_ADVICE}`);
  } else if (newestBackup !== null) {
    const { backup, ends } = newestBackup;
    objections.push(
      `the hosts of ${name} have no data, but ${backup} has writes up to ${ends}.\n${EMPTY_ADVICE}`,
    );
  }
  const warning = `${loss} and no backup. If there is one elsewhere, deploy with --restore --from`;
  return { objections, warnings: hasServed && objections.length === 0 ? [warning] : [] };
}

/** An interrupted run may have started the only new node, and the old one has failed since. */
function hasFormedOwnCluster(nodes: readonly SurveyedNode[]): boolean {
  const [first, ...others] = listedIn(nodes);
  const answering = nodes.filter(({ store }) => store !== null);
  return others.length === 0 && first?.store?.keys === 0 && answering.length === 1;
}

function oldDataObjections({ name, nodes }: ShardFacts): string[] {
  const old = nodes.find(({ place, found }) => place === 'leaving' && found?.data !== null);
  if (old === undefined) return [];
  return [
    `the new hosts of ${name} are empty, and ${old.id}, which may have its data, serves no ` +
      `clients.\nTo copy the data, start the old nodes. ${EMPTY_ADVICE}`,
  ];
}

/** Two processes would run under one node ID, and nothing would ever stop the old one. */
function runningFormerHosts(nodes: readonly SurveyedNode[]): string[] {
  return nodes
    .filter(({ place, found }) => place === 'former' && found && found.service !== 'stopped')
    .map((node) => `${movedText(node)}, and it still runs there.\n${moveAdvice(node)}`);
}

function movedText({ id, host, found }: SurveyedNode): string {
  const data = found === null ? 'may be on the unreachable host' : 'is on';
  return `hosts.yaml gives ${id} a new address, but its data ${data} ${host}`;
}

function moveAdvice({ id, host }: SurveyedNode): string {
  return (
    `To move the node with its data, put ${host} back, and run "helios-cli init update" and ` +
    `"helios-cli init replace ${id}=NEW-HOST"`
  );
}

function voterWarnings(
  options: DeployOptions,
  { name, nodes }: ShardFacts,
  plan: ShardPlan,
): string[] {
  const before = nodes.filter(
    (node) => node.place !== 'former' && wasVoter(node) && !joins(node, plan),
  );
  const after = listedIn(nodes).filter(({ role }) => role === 'voter');
  if (options.ids.length > 0 || after.length >= Math.min(before.length, SAFE_VOTERS_MIN)) return [];
  return [
    `${name} goes from ${before.length} voters to ${after.length}, so the loss of one host will ` +
      'stop it, and can lose acknowledged writes',
  ];
}

/** True if the node has formed an empty cluster of its own, as after an interrupted run. */
export function joins({ store }: SurveyedNode, { outcome, cluster }: ShardPlan): boolean {
  return (
    outcome === 'kept' &&
    cluster !== '' &&
    store?.keys === 0 &&
    store.isServing &&
    store.cluster !== cluster
  );
}

function wasVoter({ role, place, found }: SurveyedNode): boolean {
  if (found === null) return place === 'leaving' && role === 'voter';
  return found.data !== null && (found.role ?? role) === 'voter';
}

/** The cluster of most listed nodes. Failing that, one that serves, and then the older one. */
function mainCluster(nodes: readonly SurveyedNode[]): string {
  const ranks = [...new Set(nodes.map(clusterOf))].filter(Boolean).map((cluster) => {
    const members = nodes.filter((node) => clusterOf(node) === cluster);
    const listed = listedIn(members).length;
    const hasMajority = listed > 1 && listed > listedIn(nodes).length / 2;
    const serving = members.filter(({ store }) => store?.isServing).length;
    return {
      cluster,
      counts: [Number(hasMajority), serving, members.length, members.length - listed],
    };
  });
  ranks.sort((a, b) => b.counts.map((count, at) => count - a.counts[at]!).find(Boolean) ?? 0);
  return ranks[0]?.cluster ?? '';
}

export function clusterOf({ found, store }: SurveyedNode): string {
  return store?.cluster || (found?.data?.cluster ?? '');
}

function lastWriteOf({ found }: SurveyedNode): TimedIndex | null {
  return found?.data?.lastWrite ?? null;
}

function listedIn(nodes: readonly SurveyedNode[]): SurveyedNode[] {
  return nodes.filter(({ place }) => place === 'listed');
}

function isTarget(options: DeployOptions, node: SurveyedNode): boolean {
  return node.place === 'listed' && isSelected({ options }, node);
}

function nameOf({ id, host }: SurveyedNode): string {
  return `${id} (${host})`;
}
