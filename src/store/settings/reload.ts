// Reloads the configuration at runtime. Live settings are applied, and other changes are reported
// with the action that they need. An invalid configuration changes nothing.

import { isDeepStrictEqual } from 'node:util';
import { namesOf, type Setting } from '../../config/setting.js';
import type { CertificateFiles } from '../../platform/network/credential-files.js';
import { type AtlasValues, atlasSettings } from './atlas-settings.js';
import { tlsFilesOf, usesTls } from './client-ports.js';
import { isClusterSetting } from './cluster-settings.js';
import type { Config } from './load.js';

export const NEEDS_RESTART = 'a restart of this node';

export interface SkippedSetting {
  /** The setting's YAML path. */
  readonly setting: string;
  /** The action needed to apply the change, such as a restart. */
  readonly needs: string;
}

export interface Reload {
  /** The running configuration with the reloadable changes applied. */
  readonly config: Config;
  /** Changed node-local settings. */
  readonly changed: readonly Setting[];
  /** Changed cluster settings, which the node proposes to the cluster. */
  readonly written: readonly Setting[];
  readonly kept: readonly SkippedSetting[];
}

/** The result of a reload, as reported to the operator. */
export interface ReloadReport {
  readonly changed: readonly string[];
  readonly kept: readonly SkippedSetting[];
}

/** What a reload needs to know of the node's cluster. */
export interface ReloadContext {
  /** The IDs of the current members. */
  readonly members: readonly string[];
  /** True if the default user has lost this password, which no edit restores. */
  isRevoked(password: string): boolean;
}

/** Throws ConfigError with all problems. */
export function reloadConfig(running: Config, context: ReloadContext): Reload {
  const after = running.readAgain();
  const before = withCurrentPeers(running, after, context.members);
  const ordersPassword = after.requirepass !== '' && !context.isRevoked(after.requirepass);
  const changed: Setting[] = [];
  const written: Setting[] = [];
  const kept: SkippedSetting[] = [];
  const values: Record<string, unknown> = {};
  for (const [key, row] of Object.entries<Setting>(atlasSettings)) {
    const next = after[key as keyof AtlasValues];
    const isSame = JSON.stringify(before[key as keyof AtlasValues]) === JSON.stringify(next);
    // Shared settings are compared with those of the cluster.
    if (row.set === 'live' || row.secret === true || row.scope === 'cluster') values[key] = next;
    const isGiven = after.origins[key as keyof AtlasValues].source !== 'default';
    const isAdded = isGiven && before.origins[key as keyof AtlasValues].source === 'default';
    if (isSame && !(isAdded && isClusterSetting(row))) continue;
    const setting = row.path;
    const isEdit = row.scope === 'cluster' && (row.secret === true ? ordersPassword : isGiven);
    if (isEdit) written.push(row);
    else if (row.scope === 'cluster') kept.push({ setting, needs: configSetHint(row, next) });
    else if (row.set === 'live' || row.secret === true) changed.push(row);
    else kept.push({ setting, needs: NEEDS_RESTART });
  }
  if (JSON.stringify(before.bind.slice(1)) !== JSON.stringify(after.bind.slice(1))) {
    kept.push({ setting: 'bind', needs: NEEDS_RESTART });
  }
  for (const row of new Set([...before.parameters.keys(), ...after.parameters.keys()])) {
    if (isDeepStrictEqual(before.parameters.get(row), after.parameters.get(row))) continue;
    kept.push({ setting: namesOf(row)[0]!, needs: NEEDS_RESTART });
  }
  return {
    config: { ...before, ...values, users: after.users, origins: after.origins },
    changed,
    written,
    kept,
  };
}

/** Adopts a peer list that has followed a membership change, since a restart would do nothing. */
function withCurrentPeers(running: Config, after: Config, members: readonly string[]): Config {
  const { raftPeers, raftMembers } = after;
  const listed = raftMembers.map(({ id }) => id);
  const isCurrent = listed.length > 0 && isDeepStrictEqual(listed.sort(), members.toSorted());
  const hasMoved = raftPeers.some(({ id, address }) =>
    running.raftPeers.some((old) => old.id === id && !isDeepStrictEqual(old.address, address)),
  );
  return isCurrent && !hasMoved ? { ...running, raftPeers, raftMembers } : running;
}

/** Returns the command that changes a cluster setting, for an edit that does not. */
function configSetHint(row: Setting, next: unknown): string {
  const value = row.secret === true ? 'VALUE' : row.kind.formatRedis(next) || '""';
  return `CONFIG SET ${namesOf(row)[0]} ${value}, at any member`;
}

/** The certificates that a node with the `running` values uses, after `reload` if one is given. */
export function storeCertificates(running: AtlasValues, reload?: Reload): CertificateFiles[] {
  const changes = Object.entries<Setting>(atlasSettings)
    .filter(([, row]) => reload?.changed.includes(row))
    .map(([key]) => [key, reload?.config[key as keyof AtlasValues]]);
  const values: AtlasValues = { ...running, ...Object.fromEntries(changes) };
  const { raftTlsCertFile: cert, raftTlsKeyFile: key, raftTlsCaFile: ca } = values;
  return [...(usesTls(values) ? [tlsFilesOf(values)] : []), { cert, key, ca }];
}
