// The steps of the release check, in the order in which they run.

import { createHash } from 'node:crypto';
import { RELEASES } from '../../harness/releases.js';
import { MUTANTS } from '../../sim/mutants.js';
import { PACKAGES } from '../mail-programs/packages.js';
import type { Requirement, Step } from './step.js';

/** Where `.ci/run` keeps the programs that it installs, as a shell word. */
const CACHE = `"\${XDG_CACHE_HOME:-$HOME/.cache}"/helios-ci`;
const TOOL = 'npm run -s tool --';
const SIM = 'npm run -s sim --';

/** The simulator's seeds and its mutants are split into steps, so an interruption loses less. */
const PARTS = [1, 2, 3, 4];
const SEEDS_PER_PART = 500;
/** The rarest mutants show in about one of 400 seeds. */
const MUTANT_SEEDS_MAX = 3000;
/** The paired benchmarks, with their minutes. */
const BENCHMARKS = { reads: 11, writes: 10, workloads: 6, relay: 6, jobs: 4, shapes: 35 };

/** A test that CI skips in favor of a tool is not a gap, because that tool is a step too. */
const CI_SKIPS = /^ci: skipped (?!.*npm run tool -- )/;
/** A drill's own notices, and Vitest's summary. */
const TOOL_SKIPS = /^skip|^no network namespaces|^\s+Tests .*\d+ skipped/;

function programs(...names: string[]): Requirement {
  return { what: `${names.join(', ')} on the PATH`, command: `type ${names.join(' ')}` };
}

/** Installs into CACHE/`name`, unless `program` is there. Without `program`, it always installs. */
function conda(name: string, packages: string, program?: string): Requirement {
  const prefix = `${CACHE}/${name}`;
  const install = `rm -rf ${prefix} && micromamba create -y -q -p ${prefix} -c conda-forge ${packages}`;
  return {
    what: `${packages} from conda-forge, through micromamba`,
    command: program === undefined ? install : `[ -x ${prefix}/bin/${program} ] || (${install})`,
  };
}

function node(major: number): Requirement {
  const { what, command } = conda(`node${major}`, `nodejs=${major}`, 'node');
  return { what, command: `[[ $(node --version) == v${major}.* ]] || ${command}` };
}

function pathWith(...names: string[]): string {
  return `PATH=${names.map((name) => `${CACHE}/${name}/bin:`).join('')}$PATH`;
}

function serverOf(name: string): string {
  return `HELIOS_REDIS_SERVER=${CACHE}/${name}/bin/redis-server`;
}

const ROOT: Requirement = { what: 'root', command: '[ "$(id -u)" = 0 ]' };
const REDIS = programs('redis-server');
const VALKEY = conda('valkey-9', 'valkey-server=9.1', 'redis-server');
const OLD_BUILDS: Requirement = { what: 'builds of the releases', command: `${TOOL} releases` };
const DEBS = `${CACHE}/mail-packages`;
const MAIL_PACKAGES: Requirement = {
  what: "Debian's mail packages, through apt-get download",
  command: `rm -rf ${DEBS} && mkdir -p ${DEBS} && cd ${DEBS} && apt-get download ${PACKAGES.join(' ')}`,
};

interface ToolOptions {
  /** Default: the name of the tool. */
  readonly name?: string;
  /** Shell assignments. */
  readonly env?: string;
  readonly needs?: readonly Requirement[];
  /** The tool skips tests that do not apply to its server. CI runs those. */
  readonly skipsByDesign?: boolean;
}

function tool(line: string, minutes: number, options: ToolOptions = {}): Step {
  const { name = line.split(' ')[0]!, env = '', needs = [], skipsByDesign = false } = options;
  const step = { name, command: `${env} ${TOOL} ${line}`.trim(), minutes, needs };
  return skipsByDesign ? step : { ...step, skips: TOOL_SKIPS };
}

function ciStep(major: number): Step {
  return {
    name: `ci-node${major}`,
    command: `${pathWith(`node${major}`)} .ci/run`,
    minutes: 35,
    needs: [ROOT, node(major)],
    skips: CI_SKIPS,
  };
}

function simulatorSteps(seed: number): Step[] {
  const sweeps = PARTS.map((part) => ({
    name: `sim-${part}`,
    command: `${SIM} --profile all --from ${seed + part * SEEDS_PER_PART} --seeds ${SEEDS_PER_PART}`,
    minutes: 15,
  }));
  const determinism = {
    name: 'sim-twice',
    command: `${SIM} --profile all --from ${seed} --seeds 100 --twice`,
    minutes: 4,
  };
  const hunts = PARTS.map((part) => {
    const names = MUTANTS.filter((_, at) => at % PARTS.length === part - 1).map(({ name }) => name);
    return {
      name: `mutants-${part}`,
      command: `${SIM} --mutants --seeds ${MUTANT_SEEDS_MAX} --mutant ${names.join()}`,
      minutes: 15,
    };
  });
  return [...sweeps, determinism, ...hunts];
}

function faultSteps(seed: number): Step[] {
  return [
    tool(`chaos --minutes 10 --seed ${seed}`, 13, { name: 'chaos-3-nodes' }),
    tool(`chaos --minutes 5 --nodes 5 --seed ${seed}`, 7, { name: 'chaos-5-nodes' }),
    tool(`chaos-membership --seed ${seed}`, 3),
    tool(`chaos-shards --seconds 120 --seed ${seed}`, 3),
    tool('chaos-rebalance', 4),
    tool('chaos-degraded', 12),
    tool('chaos-feeds', 3),
    tool('chaos-blocking', 2),
    tool('sites', 4),
    tool('memory-sweep', 20),
    tool('abuse', 10),
    tool('backlog', 15),
    tool('disk-backlog', 40),
    tool('soak', 11, { needs: [programs('smtp-source')] }),
    tool('deploy', 15, { needs: [ROOT, OLD_BUILDS] }),
    tool('dashboard', 4, { needs: [programs('chromium')] }),
    tool('long', 30, {
      env: `HELIOS_TEST_SLOW=yes HELIOS_FUZZ_SEED=${seed}`,
      needs: [REDIS, OLD_BUILDS],
      skipsByDesign: true,
    }),
  ];
}

function redisSteps(seed: number): Step[] {
  const imports = ['redis', 'valkey'].map((product) =>
    tool(`migration --seed ${seed}`, 6, {
      name: `import-${product}`,
      env: serverOf(`${product}-newest`),
      needs: [conda(`${product}-newest`, `${product}-server`)],
    }),
  );
  const suite = {
    what: 'a Valkey 7.2 source tree in HELIOS_TCL_SUITE',
    command: '[ -f "$HELIOS_TCL_SUITE/runtest" ]',
  };
  return [
    ...imports,
    tool(`compat-random --seed ${seed}`, 5, {
      env: serverOf('redis-7.2'),
      needs: [conda('redis-7.2', 'redis-server=7.2', 'redis-server')],
    }),
    tool('compat-tcl --suite "$HELIOS_TCL_SUITE"', 9, { needs: [programs('tclsh'), suite] }),
    tool('smtp-redis', 8, { needs: [REDIS], skipsByDesign: true }),
    tool('smtp-cluster', 10, { needs: [REDIS], skipsByDesign: true }),
  ];
}

function otherSoftwareSteps(seed: number): Step[] {
  return [
    tool('clients', 8, {
      env: `HELIOS_PYTHON=${CACHE}/redis-py/bin/python`,
      needs: [conda('redis-py', 'redis-py', 'python')],
    }),
    tool('one-address', 5, { needs: [programs('haproxy')] }),
    tool('sidekiq', 4, { needs: [programs('sidekiq', 'haproxy')] }),
    tool('postfix', 3, { needs: [ROOT, programs('postfix')] }),
    tool(`mail-programs --packages ${DEBS}`, 5, { needs: [ROOT, MAIL_PACKAGES] }),
    tool(`mail-programs --packages ${DEBS} --differential 15 --seed ${seed}`, 5, {
      name: 'mail-differential',
      needs: [ROOT, MAIL_PACKAGES],
    }),
    tool('monitoring', 2, { needs: [programs('prometheus')] }),
    tool('object-store', 3, {
      env: `WEED=${CACHE}/seaweedfs/bin/weed`,
      needs: [conda('seaweedfs', 'seaweedfs', 'weed')],
    }),
    tool('kubernetes', 20, {
      env: pathWith('kubernetes', 'helm'),
      needs: [
        ROOT,
        conda('kubernetes', 'etcd kubernetes-server kubernetes-client', 'kube-apiserver'),
        conda('helm', 'kubernetes-helm=4.2', 'helm'),
      ],
    }),
    {
      name: 'containers',
      command: 'test/tools/containers/web-example.sh',
      minutes: 8,
      needs: [{ what: 'Docker with Compose', command: 'docker compose version && docker info' }],
    },
  ];
}

function benchmarkSteps(): Step[] {
  return Object.entries(BENCHMARKS).map(([name, minutes]) =>
    tool(`bench --against ${RELEASES.at(-1)} --only ${name}`, minutes, {
      name: `bench-${name}`,
      env: `${pathWith('node24')} ${serverOf('valkey-9')}`,
      needs: [programs('cc'), node(24), VALKEY],
    }),
  );
}

/**
 * Each version gets fresh seeds. All of its commits get the same ones, so a fix has to pass the
 * seed that failed, and no commit can pass by drawing other ones.
 */
export function releaseSteps(version: string): Step[] {
  const hash = createHash('sha256').update(version).digest('hex');
  const seed = 1 + Number.parseInt(hash.slice(0, 7), 16);
  return [
    // CI comes first, because it installs the Debian packages that later steps use.
    ciStep(20),
    ciStep(24),
    { name: 'test-types', command: 'npm run -s check:tests', minutes: 2 },
    tool('package', 6),
    tool('upgrade', 8),
    ...simulatorSteps(seed),
    ...faultSteps(seed),
    ...redisSteps(seed),
    ...otherSoftwareSteps(seed),
    ...benchmarkSteps(),
  ];
}
