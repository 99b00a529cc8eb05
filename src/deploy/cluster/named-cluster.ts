// Checks that a profile or an address on the command line means the cluster of the deployment
// directory. `deploy` uses only the directory, so a mismatch is a command in the wrong place.

import { readFileSync } from 'node:fs';
import { asciiText } from '../../base/text/text-encoding.js';
import { CliError } from '../../cli/frame/errors.js';
import { type ClientProfile, readProfile } from '../../cli/frame/profile.js';
import type { CliSession } from '../../cli/frame/session.js';
import { parseStoreUrl } from '../../client/connection/store-url.js';
import type { DeployOptions } from '../run.js';

export type NamedCluster = CliSession['namedCluster'] & {
  /** From HELIOS_PROFILE. */
  readonly ambientProfile: string | undefined;
};

interface OwnCluster {
  readonly path: string;
  readonly profile: ClientProfile;
  /** Of all nodes that the deployment has had. */
  readonly hosts: readonly string[];
}

export interface ClusterMismatch {
  readonly text: string;
  readonly isRefused: boolean;
}

/**
 * Only the default directory can be an oversight. HELIOS_PROFILE is often left over from other
 * work, and an address may be a load balancer's, so those stop only a run that discards something.
 */
export async function findMismatch(
  flags: NamedCluster,
  {
    goal,
    restore,
    hasDefaultDirectory,
  }: Pick<DeployOptions, 'goal' | 'restore' | 'hasDefaultDirectory'>,
  deployed: OwnCluster,
): Promise<ClusterMismatch | null> {
  const file = flags.profile ?? flags.ambientProfile;
  const isDestructive = goal === 'uninstall' || restore !== null;
  const mismatch = (source: string, isCertain: boolean): ClusterMismatch => ({
    text: `${source} names another cluster than ${deployed.path}, which deploy uses`,
    isRefused: hasDefaultDirectory && (isCertain || isDestructive),
  });
  const ownHosts = [...deployed.hosts, ...deployed.profile.address.hosts.map(({ host }) => host)];
  const isOwn = ({ host }: { readonly host: string }) => ownHosts.includes(host.toLowerCase());
  const profile = file ? await readProfile(file).catch(ignoreCliError) : null;
  if (profile !== null && !shareCa(profile, deployed.profile)) {
    const isElsewhere = !profile.address.hosts.some(isOwn);
    // Clusters in separate networks may have the same private addresses.
    const hasOtherCa = [profile, deployed.profile].every((each) => certificatesOf(each).length > 0);
    if (isElsewhere || (hasOtherCa && isDestructive)) {
      if (flags.profile !== undefined) return mismatch(`--profile ${file}`, true);
      if (hasDefaultDirectory) return mismatch(`HELIOS_PROFILE (${file})`, false);
    }
  }
  const url = flags.url === undefined ? '' : parseStoreUrl(flags.url);
  if (typeof url !== 'string' && !url.hosts.some(isOwn)) return mismatch('--url', false);
  if (flags.host !== undefined && !isOwn({ host: flags.host })) return mismatch('--host', false);
  return null;
}

/** A script may set the profile before `init` has written it. */
function ignoreCliError(error: unknown): null {
  if (error instanceof CliError) return null;
  throw error;
}

function shareCa(first: ClientProfile, second: ClientProfile): boolean {
  const known = certificatesOf(first);
  return certificatesOf(second).some((certificate) => known.includes(certificate));
}

function certificatesOf({ files: { cacert } }: ClientProfile): string[] {
  try {
    const text = cacert === undefined ? '' : asciiText(readFileSync(cacert));
    return text.match(/(?<=-----BEGIN CERTIFICATE-----)[^-]+/g) ?? [];
  } catch {
    return [];
  }
}
