// The data directory of helios-cluster. A marker file shows that helios-cluster created it; --reset
// deletes no other directory.

import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import { lockFile, lockHolder } from '../../platform/files/lock-file.js';
import { makeDirectory } from '../../platform/files/make-directory.js';
import type { LocalClusterOptions } from './cluster-options.js';

const MARKER_FILE = '.helios-cluster';
const LOCK_FILE = 'cluster.lock';
const NODE_LOCK_FILE = 'helios.lock';
const LAYOUT_FILE = 'cluster.layout';
const SECRET_FILE = 'cluster.secret';
const LISTS_SECRET_FILE = 'lists.secret';

/** Creates the directory, and the marker if it is empty. */
export function prepareDataDirectory(directory: string): void {
  makeDirectory(directory);
  if (readdirSync(directory).length > 0) return;
  writeFileSync(join(directory, MARKER_FILE), 'Made by helios-cluster; --reset may delete this.\n');
}

/** Creates the cluster secret file if needed. The secret lets a node rejoin after data loss. */
export function secretFile(directory: string): string {
  return ensureSecret(directory, SECRET_FILE);
}

/** Creates the file of the mail nodes' lists.secret if needed. */
export function listsSecretFile(directory: string): string {
  return ensureSecret(directory, LISTS_SECRET_FILE);
}

function ensureSecret(directory: string, name: string): string {
  const path = join(directory, name);
  makeDirectory(directory);
  if (!existsSync(path)) writeFileSync(path, randomUUID(), { mode: 0o600 });
  return path;
}

/** Empties the directory. Throws E_NOT_OURS if it has no marker. */
export function resetDataDirectory(directory: string): void {
  if (!existsSync(join(directory, MARKER_FILE))) {
    throw new OperationalError(
      'E_NOT_OURS',
      `--reset: ${directory} was not made by helios-cluster (it has no ${MARKER_FILE} file); ` +
        'delete it yourself, or choose another with --data-dir',
    );
  }
  for (const name of readdirSync(directory)) {
    if (name !== MARKER_FILE && name !== LOCK_FILE)
      rmSync(join(directory, name), { recursive: true });
  }
}

/**
 * Locks the directory until this process exits. Rejects with E_LOCKED if another launcher or one of
 * its nodes is running. A reset also has to respect nodes that were started by hand.
 */
export async function lockDataDirectory({
  dataDir,
  reset,
  ports,
}: Pick<LocalClusterOptions, 'dataDir' | 'reset' | 'ports'>): Promise<void> {
  const nodeLocks = reset
    ? readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).filter((path) =>
        path.endsWith(NODE_LOCK_FILE),
      )
    : ports.map((_, at) => join(`node${at + 1}`, NODE_LOCK_FILE));
  for (const lock of [LOCK_FILE, ...nodeLocks]) {
    const pid = await lockHolder(join(dataDir, lock));
    if (pid === null) continue;
    throw new OperationalError(
      'E_LOCKED',
      `Helios is already running in ${dataDir} (pid ${pid}); stop it first, or choose another --data-dir`,
    );
  }
  await lockFile(join(dataDir, LOCK_FILE));
  process.once('exit', () => rmSync(join(dataDir, LOCK_FILE), { force: true }));
}

type Layout = Pick<LocalClusterOptions, 'nodes' | 'shards'>;

function layoutFlags({ nodes, shards }: Layout): string {
  return `--nodes=${nodes} --shards=${shards}`;
}

function storedLayout(directory: string): Layout | null {
  const path = join(directory, LAYOUT_FILE);
  const found =
    existsSync(path) && /^--nodes=(\d+) --shards=(\d+)/.exec(readFileSync(path, 'utf8'));
  return found ? { nodes: Number(found[1]), shards: Number(found[2]) } : null;
}

/** Call once the cluster is up. The node count never shrinks: unstarted nodes remain members. */
export function recordLayout(directory: string, { nodes, shards }: Layout): void {
  const members = Math.max(nodes, storedLayout(directory)?.nodes ?? 0);
  writeFileSync(join(directory, LAYOUT_FILE), `${layoutFlags({ nodes: members, shards })}\n`);
}

/** Throws E_START if the existing data cannot run with this layout. */
export function checkLayout(directory: string, wanted: Layout): void {
  const stored = storedLayout(directory);
  if (stored === null || canChangeLayout(stored, wanted)) return;
  throw new OperationalError(
    'E_START',
    `the data in ${directory} has another layout; start with ${layoutFlags(stored)}, delete it with ` +
      '--reset, or choose another --data-dir',
  );
}

function canChangeLayout(stored: Layout, wanted: Layout): boolean {
  if (wanted.nodes === stored.nodes) return wanted.shards >= stored.shards;
  if (stored.shards > 1) return false;
  // A single node adds any number of peers. A cluster needs its quorum, and adds one at a time.
  if (stored.nodes === 1 || wanted.nodes === stored.nodes + 1) return true;
  return wanted.shards === 1 && wanted.nodes < stored.nodes && wanted.nodes > stored.nodes / 2;
}

export function logTail(file: string, lines: number): string {
  if (!existsSync(file)) return '';
  return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
}
