// Replicated settings live in the cluster, where CONFIG SET changes them too. A deployment writes
// only those that the files have changed, so it never undoes such a change. The nodes apply most
// edits themselves, but not a removed value.

import { bytesText } from '../../base/text/quantities.js';
import { CliError } from '../../cli/frame/errors.js';
import { atEachShard } from '../../cli/shards/each-shard.js';
import { namesOf, type Setting } from '../../config/setting.js';
import { infoOf, numberIn } from '../../diagnostics/cluster-view.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { isClusterSetting } from '../../store/settings/cluster-settings.js';
import type { NodeFolder } from '../files/node-folder.js';
import type { DeployRun, TargetNode } from '../run.js';

const ROWS = Object.values<Setting>(atlasSettings);

/** New values by CONFIG name. */
export type ReplicatedChanges = ReadonlyMap<string, string>;

/** The result of CONFIG GET, by name. */
export type RunningValues = ReadonlyMap<string, string>;

/** Null if the cluster does not serve, or if no decision depends on its values. */
export async function runningValues(
  run: DeployRun,
  stores: readonly TargetNode[],
): Promise<RunningValues | null> {
  const isNeeded = stores.some(
    ({ previous, attempts }) => previous === null || attempts.length > 0,
  );
  return isNeeded && (await run.cluster.isServing()) ? configOf(run, null) : null;
}

async function configOf({ cluster }: DeployRun, node: NodeFolder | null): Promise<RunningValues> {
  const reply = await cluster.use(node, (session) => session.ask(['CONFIG', 'GET', '*']));
  const words = Array.isArray(reply) ? reply : Object.entries(reply as object).flat();
  return new Map(words.flatMap((name, at) => (at % 2 === 0 ? [[name, words[at + 1]]] : [])));
}

/**
 * Throws if the files disagree about a changed setting. That cannot wait, because each node applies
 * its own edit when it reloads.
 */
export function replicatedChanges(
  folders: readonly Pick<NodeFolder, 'id' | 'isStore' | 'settings'>[],
  nodes: readonly Pick<TargetNode, 'isStore' | 'settings' | 'previous' | 'attempts'>[],
  running: RunningValues | null,
): ReplicatedChanges {
  const all = folders.filter(({ isStore }) => isStore);
  const stores = nodes.filter(({ isStore }) => isStore);
  const changes = new Map<string, string>();
  for (const row of ROWS.filter(isClusterSetting)) {
    const name = namesOf(row)[0]!;
    const isChanged = stores.some(({ previous, attempts, settings }) => {
      // A run that did not finish may have applied its value. If the cluster has another one, it
      // did not, or a CONFIG SET came later.
      const applied = attempts.filter((attempt) =>
        running === null ? previous !== null : attempt.configText(row) === running.get(name),
      );
      return [previous, ...applied].some(
        (before) => before !== null && before.configText(row) !== settings.configText(row),
      );
    });
    const isIntroduced = stores.some(
      ({ previous, settings }) => previous === null && settings.given(row) !== undefined,
    );
    const values = all.map(({ settings }) => settings.configText(row));
    if ((isChanged || isIntroduced) && new Set(values).size > 1) {
      const list = all.map(({ id }, at) => `${id}: "${values[at]}"`).join(', ');
      throw new CliError(
        `${row.path} is replicated, but the files disagree (${list}). Give all store nodes the same value`,
      );
    }
    if (isChanged) changes.set(name, values[0]!);
  }
  return changes;
}

export async function refuseLowMaxmemory(
  run: DeployRun,
  nodes: readonly TargetNode[],
  changes: ReplicatedChanges,
): Promise<void> {
  const limit = Number(changes.get('maxmemory') ?? 0);
  if (limit === 0 || run.options.allowsLowMaxmemory) return;
  const size = await largestDataSet(run);
  const wasHigher = nodes.some(
    ({ isStore, previous }) =>
      isStore && (previous?.value(atlasSettings.maxmemory) || Infinity) > limit,
  );
  if (size === null ? !wasHigher : size <= limit) return;
  const data =
    size === null
      ? 'may be below the data, which cannot be measured now'
      : `is below the data (${bytesText(size)})`;
  throw new CliError(
    `the new maxmemory (${bytesText(limit)}) ${data}. Keys would be evicted, or writes refused. ` +
      'To accept that, add --allow-low-maxmemory',
  );
}

/** Null unless every shard answers. */
async function largestDataSet({ cluster }: DeployRun): Promise<number | null> {
  if (!(await cluster.isServing())) return null;
  let largest = 0;
  const { status } = await cluster.use(null, (session) =>
    atEachShard(
      session,
      async (shard) => {
        const info = infoOf(await shard.ask(['INFO', 'memory']));
        largest = Math.max(largest, numberIn(info, 'used_memory_dataset'));
        return { lines: [], data: {} };
      },
      { needsAll: true },
    ),
  );
  return status ? null : largest;
}

export async function applyReplicated(
  { cluster, say, options }: DeployRun,
  changes: ReplicatedChanges,
): Promise<void> {
  for (const [name, text] of changes) {
    say(`cluster: ${options.isDryRun ? 'would set' : 'setting'} ${name} to "${text}"`);
  }
  if (changes.size === 0 || options.isDryRun) return;
  await cluster.use(null, (session) => session.ask(['CONFIG', 'SET', ...[...changes].flat()]));
}

/** Describes, by CONFIG name, the settings whose running value is not that of the node's file. */
export async function driftOf(run: DeployRun, node: NodeFolder): Promise<Map<string, string>> {
  const { settings } = node;
  const values = await configOf(run, node);
  const drift = new Map<string, string>();
  for (const row of ROWS.filter(({ set, secret }) => set === 'live' && secret !== true)) {
    if (!isClusterSetting(row) && settings.given(row) === undefined) continue;
    const name = namesOf(row)[0]!;
    const running = values.get(name);
    const wanted = settings.configText(row);
    if (running === undefined || running === wanted) continue;
    const subject = isClusterSetting(row) ? 'the cluster' : node.id;
    drift.set(name, `${subject} has ${name} "${running}", but the files have "${wanted}"`);
  }
  return drift;
}
