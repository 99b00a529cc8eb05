// Replaces the data of a stopped store node. The agent does that as the service user.

import { createReadStream, readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { assert } from '../../base/assert.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { RESTORE_MARKER_FILE } from '../../store/storage/restore-mark.js';
import type { NodeFolder } from '../files/node-folder.js';
import { dataDirectoryOf } from '../files/node-settings.js';
import type { DataPaths } from '../hosts/data-protocol.js';
import { HostLink } from '../hosts/host-link.js';
import { SERVICE_HOME } from '../hosts/protocol.js';
import type { DeployContext } from '../run.js';

const CHUNK_BYTES = 4 * 2 ** 20;

/** True if a node has ever started on the host's data directory. */
export function hasDataFiles({ settings }: NodeFolder, link: HostLink): Promise<boolean> {
  return link.call('exists', `${dataDirectoryOf(settings)}/appendonlydir`);
}

/**
 * Sets the node's data aside in a folder that is named after `time`. Then copies the data directory
 * `replacement` from this machine, unless that is null.
 */
export async function replaceData(
  { say, options }: DeployContext,
  node: NodeFolder,
  time: string,
  replacement: string | null,
): Promise<void> {
  assert(node.isStore && !options.isDryRun, 'only a real run moves the data of a store node');
  const paths = pathsOf(node);
  const link = await HostLink.open(node.login);
  try {
    await link.call('createHome');
    await link.call('becomeServiceUser');
    const folder = await link.call('setDataAside', paths, time.replace(/:|\.\d+/g, ''));
    if (folder !== '') say(`${node.id}: moved its data to ${folder}`);
    if (replacement === null) return;
    say(`${node.id}: copying the restored data`);
    await upload(link, replacement, paths);
  } finally {
    link.close();
  }
}

/** The node refuses to start while the marker exists. */
async function upload(link: HostLink, source: string, paths: DataPaths): Promise<void> {
  const marker = `${paths.data}/${RESTORE_MARKER_FILE}`;
  await link.call('appendData', marker, '');
  for (const name of readdirSync(source, { recursive: true, encoding: 'utf8' })) {
    if (!statSync(join(source, name)).isFile()) continue;
    const target = name.startsWith('raft/')
      ? `${paths.raft}${name.slice('raft'.length)}`
      : `${paths.data}/${name}`;
    await link.call('appendData', target, '');
    for await (const chunk of createReadStream(join(source, name), { highWaterMark: CHUNK_BYTES }))
      await link.call('appendData', target, chunk.toString('base64'));
  }
  await link.call('finishData', paths, marker);
}

export function pathsOf({ settings, backupDirectory }: NodeFolder): DataPaths {
  const data = dataDirectoryOf(settings);
  const raft = resolve(SERVICE_HOME, settings.given(atlasSettings.raftDataDir) ?? `${data}/raft`);
  return { data, raft, backups: backupDirectory };
}
