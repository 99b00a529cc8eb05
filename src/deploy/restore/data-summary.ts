// Reads from a data directory which cluster it belongs to, and how new it is. It changes nothing
// and takes no lock, so the node may be running, stopped or unable to start.

import { existsSync, readFileSync } from 'node:fs';
import { reasonOf } from '../../base/errors.js';
import { systemDisk } from '../../platform/files/disk.js';
import type { TimedIndex } from '../../store/backup/moment.js';
import { AOF_DIRECTORY, MANIFEST_NAME, parseManifest } from '../../store/storage/manifest.js';
import { readAux } from '../../store/storage/rdb/aux-fields.js';
import { readSegment } from '../../store/storage/read-log.js';
import { RESTORE_MARKER_FILE } from '../../store/storage/restore-mark.js';
import { openLogView } from '../../store/storage/ring/log-view.js';
import { SEAL_FILE, scanSeal } from '../../store/storage/stable-seal.js';
import type { DataPaths, DataSummary } from '../hosts/data-protocol.js';

/** A running node may replace its files while they are read. */
const ATTEMPTS = 3;

type Draft = { -readonly [Field in keyof DataSummary]: DataSummary[Field] };

/** Null if the node has no data: it has never started, or has never found a cluster. */
export async function summarizeData(
  paths: Pick<DataPaths, 'data' | 'raft'>,
): Promise<DataSummary | null> {
  const directory = `${paths.data}/${AOF_DIRECTORY}`;
  if (!existsSync(directory)) return null;
  const summary: Draft = {
    cluster: '',
    lastWrite: null,
    snapshotLevel: 0,
    damage: '',
    mayHideWrites: false,
  };
  if (existsSync(`${paths.data}/${RESTORE_MARKER_FILE}`))
    return { ...summary, damage: 'a restore is unfinished' };
  summary.cluster = sealedCluster(`${paths.raft}/${SEAL_FILE}`);
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    summary.damage = await readLogFiles(directory, summary).then(() => '', reasonOf);
    if (summary.damage === '') break;
  }
  return summary.cluster || summary.lastWrite || summary.damage ? summary : null;
}

/**
 * Empty if the file is missing or unreadable, or if a new node was killed before it saved the
 * cluster there. The snapshot or the log may still name the cluster.
 */
function sealedCluster(path: string): string {
  try {
    return scanSeal(readFileSync(path), path).newest?.state.identity?.clusterId ?? '';
  } catch {
    return '';
  }
}

/** Fills in the summary as it reads, so that damage does not hide what precedes it. */
async function readLogFiles(directory: string, summary: Draft): Promise<void> {
  summary.mayHideWrites = true;
  const manifest = `${directory}/${MANIFEST_NAME}`;
  const { base, incr } = parseManifest(readFileSync(manifest), manifest);
  let snapshot: TimedIndex | null = null;
  const problems: unknown[] = [];
  try {
    if (base !== null) snapshot = await readSnapshot(`${directory}/${base.name}`, summary);
  } catch (error) {
    problems.push(error);
  }
  let lastWrite: TimedIndex | null = null;
  let loggedCluster = '';
  let isLogDamaged = false;
  const seqs = incr.map(({ seq }) => seq);
  const view = await openLogView(systemDisk, directory, seqs).catch((error: unknown) => {
    problems.push(error);
    isLogDamaged = true;
    return systemDisk;
  });
  for (const { name } of incr.toReversed()) {
    try {
      for await (const records of readSegment(view, `${directory}/${name}`)) {
        const config = records.findLast(({ record }) => record.kind === 'config');
        if (config !== undefined) loggedCluster ||= clusterIn(config.record.payload);
        const write = records.findLast(({ record }) => record.kind === 'batch')?.record;
        if (write !== undefined) lastWrite = { index: write.index, time: write.time };
      }
    } catch (error) {
      problems.push(error);
      isLogDamaged = true;
    }
    if (lastWrite !== null) break;
  }
  // Without a write, the entry may be from a cluster that was never formed.
  if (lastWrite !== null) summary.cluster ||= loggedCluster;
  // A snapshot does not say when its last write was, so its own position is the upper bound.
  summary.lastWrite = lastWrite ?? snapshot;
  summary.mayHideWrites = isLogDamaged || (problems.length > 0 && lastWrite === null);
  if (problems.length > 0) throw problems[0];
}

function clusterIn(membership: Uint8Array): string {
  return JSON.parse(Buffer.from(membership).toString()).roster?.clusterId ?? '';
}

async function readSnapshot(path: string, summary: Draft): Promise<TimedIndex> {
  const { aux } = await readAux(systemDisk, path);
  const membership = aux.get('helios-membership');
  if (typeof membership !== 'string') throw new Error(`${path} was not written by Helios`);
  const { clusterId = '', level = 0 } = JSON.parse(membership).roster ?? {};
  summary.cluster ||= clusterId;
  summary.snapshotLevel = level;
  return { index: Number(aux.get('helios-index')), time: Number(aux.get('helios-time')) };
}
