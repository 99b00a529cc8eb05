// What a host knows apart from its node's files: who is deploying now, and what was deployed last.

import { connect, createServer } from 'node:net';
import type { DeployedRevision, HostState, ServiceName } from '../hosts/protocol.js';
import { installedNode, RECORDS, ROOT_ONLY } from './installation.js';
import { installedVersion, linkedRelease, listReleases } from './releases.js';
import { readText, replaceFile } from './system.js';
import { serviceState } from './systemd.js';

const HOLDER_TIMEOUT_MS = 2_000;
const HOLDER_LENGTH_MAX = 300;

/** The kernel releases an abstract socket with its process, so the lock never goes stale. */
export function lock(service: ServiceName, holder: string): Promise<string | null> {
  const name = `\0${service}-deploy`;
  return new Promise((resolve) => {
    createServer((socket) => socket.on('error', () => {}).end(holder))
      .on('error', () => resolve(holderOf(name)))
      .listen(name, () => resolve(null));
  });
}

/** Empty if the holder does not say. */
function holderOf(name: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(name).setEncoding('utf8').setTimeout(HOLDER_TIMEOUT_MS);
    socket.on('data', (text: string) => {
      resolve(text.slice(0, HOLDER_LENGTH_MAX).replace(/\p{Cc}/gu, '?'));
      socket.destroy();
    });
    socket.on('timeout', () => socket.destroy());
    socket.on('error', () => {});
    socket.on('close', () => resolve(''));
  });
}

export async function hostState(service: ServiceName): Promise<HostState> {
  // The preflight explains a host without systemd.
  const running = await serviceState(service).catch(() => null);
  return {
    deployed: JSON.parse(readText(revisionFileOf(service)) || 'null'),
    version: installedVersion(service),
    release: linkedRelease(service),
    releases: listReleases(),
    installed: installedNode(service),
    service: running?.state ?? 'stopped',
  };
}

export function saveRevision(service: ServiceName, deployed: DeployedRevision): void {
  replaceFile(revisionFileOf(service), JSON.stringify(deployed), ROOT_ONLY);
}

/** The record outlives the data, so that the backups of these clusters can be recognized later. */
export function noteClusters(identity: string, clusters: readonly string[]): string[] {
  const path = `${RECORDS}/clusters-${identity}`;
  const known = readText(path).split('\n').filter(Boolean);
  const all = [...new Set([...known, ...clusters.filter(Boolean)])];
  if (all.length > known.length) replaceFile(path, `${all.join('\n')}\n`, ROOT_ONLY);
  return all;
}

function revisionFileOf(service: ServiceName): string {
  return `${RECORDS}/${service}.revision.json`;
}
