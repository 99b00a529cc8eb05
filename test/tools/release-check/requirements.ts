// What the steps of the release check need, and how it is installed.

import { PACKAGES } from '../mail-programs/packages.js';
import type { Requirement } from './step.js';

/** Where `.ci/run` keeps the programs that it installs, as a shell word. */
export const CACHE = `"\${XDG_CACHE_HOME:-$HOME/.cache}"/helios-ci`;

export function programs(...names: string[]): Requirement {
  return { what: `${names.join(', ')} on the PATH`, command: `type ${names.join(' ')}` };
}

/** Installs into CACHE/`name`, unless `program` is there. Without `program`, it always installs. */
export function conda(name: string, packages: string, program?: string): Requirement {
  const prefix = `${CACHE}/${name}`;
  const install = `rm -rf ${prefix} && micromamba create -y -q -p ${prefix} -c conda-forge ${packages}`;
  return {
    what: `${packages} from conda-forge, through micromamba`,
    command: program === undefined ? install : `[ -x ${prefix}/bin/${program} ] || (${install})`,
  };
}

export function pathWith(...names: string[]): string {
  return `PATH=${names.map((name) => `${CACHE}/${name}/bin:`).join('')}$PATH`;
}

export function serverOf(name: string): string {
  return `HELIOS_REDIS_SERVER=${CACHE}/${name}/bin/redis-server`;
}

export const ROOT: Requirement = { what: 'root', command: '[ "$(id -u)" = 0 ]' };
export const DEBOOTSTRAP: Requirement = {
  what: "Debian's debootstrap",
  command: 'type debootstrap || apt-get install -y -qq --no-install-recommends debootstrap',
};
export const XFSPROGS: Requirement = {
  what: "Debian's xfsprogs",
  command: 'type xfs_io || apt-get install -y -qq --no-install-recommends xfsprogs',
};
export const REDIS = programs('redis-server');
export const VALKEY = conda('valkey-9', 'valkey-server=9.1', 'redis-server');
export const OLD_BUILDS: Requirement = {
  what: 'a build of the previous release',
  command: 'npm run -s tool -- releases',
};
export const DEBS = `${CACHE}/mail-packages`;
export const MAIL_PACKAGES: Requirement = {
  what: "Debian's mail packages, through apt-get download",
  command: `rm -rf ${DEBS} && mkdir -p ${DEBS} && cd ${DEBS} && apt-get download ${PACKAGES.join(' ')}`,
};
