// The steps that a release does not require. Each one is run when its area of the source changes.

import { RELEASES } from '../../harness/releases.js';
import { MUTANTS } from '../../sim/mutants.js';
import {
  CACHE,
  conda,
  DEBOOTSTRAP,
  DEBS,
  MAIL_PACKAGES,
  OLD_BUILDS,
  pathWith,
  programs,
  REDIS,
  ROOT,
  serverOf,
  VALKEY,
  XFSPROGS,
} from './requirements.js';
import type { Step } from './step.js';
import { simulatorSweep } from './steps.js';
import { tool } from './tool-step.js';

export interface Drill extends Step {
  /** The drill's area: the files and folders whose changes call for it. */
  readonly repeatAfter: readonly string[];
}

const CONSENSUS = ['raft', 'replica', 'supervision', 'offline', 'member', 'storage', 'peer'].map(
  (folder) => `src/store/${folder}`,
);
const SHARDING = ['src/store/machine/sharding', 'src/store/server/sharding'];
const COMMANDS = ['src/store/commands', 'src/store/keyspace', 'src/store/lua'];
const CONNECTIONS = ['src/store/server/connection', 'src/store/resp'];
const MAIL_QUEUE = ['src/mail/queue', 'src/client/jobs', 'src/client/connection'];
const SMTP = ['src/mail/receive', 'src/mail/deliver', 'src/mail/message'];

/** The mutants are split into steps, so an interruption loses less. */
const MUTANT_PARTS = [1, 2, 3, 4];
/** The rarest mutants show in about one of 400 seeds. */
const MUTANT_SEEDS_MAX = 3000;

function inArea(area: readonly string[], ...steps: Step[]): Drill[] {
  return steps.map((step) => ({ ...step, repeatAfter: area }));
}

function simulatorDrills(seed: number): Drill[] {
  const hunts = MUTANT_PARTS.map((part) => {
    const mutants = MUTANTS.filter((_, at) => at % MUTANT_PARTS.length === part - 1);
    const names = mutants.map(({ name }) => name).join();
    return {
      name: `mutants-${part}`,
      command: `npm run -s sim -- --mutants --seeds ${MUTANT_SEEDS_MAX} --mutant ${names}`,
      minutes: 15,
    };
  });
  const determinism = {
    name: 'seeds-twice',
    command: `npm run -s sim -- --profile all --from ${seed} --seeds 100 --twice`,
    minutes: 4,
  };
  const sweep = simulatorSweep('seeds-more', seed + 1000, 1500);
  return inArea([...CONSENSUS, ...SHARDING, 'test/sim'], sweep, determinism, ...hunts);
}

function faultDrills(seed: number): Drill[] {
  return [
    ...inArea(
      ['src/store/storage', 'src/platform/files/disk.ts'],
      tool(`power-cuts --seed ${seed}`, 12, { name: 'power-cuts-long', needs: [ROOT, XFSPROGS] }),
    ),
    ...inArea(
      CONSENSUS,
      tool(`chaos --minutes 10 --seed ${seed}`, 13, { name: 'chaos-3-nodes' }),
      tool(`chaos --minutes 5 --nodes 5 --seed ${seed}`, 7, { name: 'chaos-5-nodes' }),
      tool(`chaos --minutes 3 --nodes 7 --seed ${seed}`, 5, { name: 'chaos-7-nodes' }),
      tool(`chaos-membership --seed ${seed}`, 3),
      tool('sites', 4),
    ),
    ...inArea(
      SHARDING,
      tool(`chaos-shards --seconds 120 --seed ${seed}`, 3),
      tool('chaos-rebalance', 4),
    ),
    ...inArea([...COMMANDS, 'src/store/machine'], tool('chaos-feeds', 3), tool('memory-sweep', 20)),
    ...inArea(['src/store/server/blocking'], tool('chaos-blocking', 2)),
    ...inArea(
      [...MAIL_QUEUE, ...SMTP, 'src/mail/history', 'src/mail/limits', 'test/sim/mail'],
      tool(`mail-sim --from ${seed} --seeds 1000`, 20),
      tool('mail-sim --mutants', 3, { name: 'mail-mutants' }),
    ),
    ...inArea(['src/mail/deliver/scheduling'], tool('backlog', 15)),
    ...inArea(['src/mail/queue', 'src/store/storage'], tool('disk-backlog', 40)),
    ...inArea(
      [...MAIL_QUEUE, ...SMTP],
      tool('soak', 11, { needs: [programs('smtp-source')] }),
      tool('soak --mail-nodes 12 --minutes 3 --kill-every 15', 5, {
        name: 'soak-12-nodes',
        needs: [programs('smtp-source')],
      }),
    ),
    ...inArea(
      [
        'src/deploy',
        'src/cli/restore',
        'src/mail/cli/restore',
        'docs/deploy',
        'docs/operate/backup.md',
      ],
      tool('deploy', 55, { needs: [ROOT, OLD_BUILDS, DEBOOTSTRAP] }),
    ),
    ...inArea(
      [
        'src/dashboard',
        'src/gateway',
        'src/mail/dashboard',
        'src/mail/routes',
        'src/programs/dashboard',
      ],
      tool('dashboard', 4, { needs: [programs('chromium')] }),
    ),
    ...inArea(
      [...COMMANDS, ...CONNECTIONS, ...CONSENSUS, 'src/mail/proxy'],
      tool('long', 30, {
        env: `HELIOS_FUZZ_SEED=${seed}`,
        needs: [REDIS, OLD_BUILDS],
        skipsByDesign: true,
      }),
    ),
  ];
}

function redisDrills(seed: number): Drill[] {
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
    ...inArea(
      ['src/cli/import', 'src/store/server/replication', 'src/store/storage/rdb'],
      ...imports,
    ),
    ...inArea(
      [...COMMANDS, 'src/store/server/commands'],
      tool(`compat-random --seed ${seed}`, 5, {
        env: serverOf('redis-7.2'),
        needs: [conda('redis-7.2', 'redis-server=7.2', 'redis-server')],
      }),
      tool('compat-tcl --suite "$HELIOS_TCL_SUITE"', 9, { needs: [programs('tclsh'), suite] }),
    ),
    ...inArea(
      [...MAIL_QUEUE, 'src/mail/lua'],
      tool('smtp-redis', 8, { needs: [REDIS], skipsByDesign: true }),
      tool('smtp-cluster', 10, { needs: [REDIS], skipsByDesign: true }),
    ),
  ];
}

function otherSoftwareDrills(seed: number): Drill[] {
  return [
    ...inArea(
      [...CONNECTIONS, 'src/store/server/commands'],
      tool('clients', 8, {
        env: `HELIOS_PYTHON=${CACHE}/redis-py/bin/python`,
        needs: [conda('redis-py', 'redis-py', 'python')],
      }),
    ),
    ...inArea(
      [...CONNECTIONS, 'src/store/server/pubsub', 'docs/use/client-examples.md'],
      tool('client-failover', 6, {
        env: `HELIOS_PYTHON=${CACHE}/redis-py/bin/python`,
        needs: [ROOT, conda('redis-py', 'redis-py', 'python'), programs('ruby', 'php')],
      }),
    ),
    ...inArea(
      ['src/client/limits', 'src/client/calls'],
      tool('limiter-failover', 6, { needs: [ROOT] }),
    ),
    ...inArea(
      [...CONNECTIONS, 'examples/haproxy-store.cfg'],
      tool('one-address', 5, { needs: [programs('haproxy')] }),
    ),
    ...inArea(
      [...CONNECTIONS, 'src/store/machine/pops', 'examples/haproxy-store.cfg'],
      tool('sidekiq', 15, { needs: [ROOT, programs('sidekiq', 'haproxy', 'iptables')] }),
    ),
    ...inArea(
      ['src/store/lua', 'src/store/commands/scripting'],
      tool('job-backlog', 15, {
        env: serverOf('valkey-9'),
        needs: [VALKEY, programs('sidekiq', 'php')],
      }),
    ),
    ...inArea(
      ['src/mail/policy', 'src/mail/limits'],
      tool('postfix', 3, { needs: [ROOT, programs('postfix')] }),
    ),
    ...inArea(
      SMTP,
      tool(`mail-programs --packages ${DEBS}`, 5, { needs: [ROOT, MAIL_PACKAGES] }),
      tool(`mail-programs --packages ${DEBS} --differential 15 --seed ${seed}`, 5, {
        name: 'mail-differential',
        needs: [ROOT, MAIL_PACKAGES],
      }),
    ),
  ];
}

function deploymentDrills(): Drill[] {
  return [
    ...inArea(
      ['src/store/metrics', 'src/mail/telemetry', 'examples/monitoring'],
      tool('monitoring', 2, { needs: [programs('prometheus')] }),
    ),
    ...inArea(
      ['src/store/backup'],
      tool('object-store', 3, {
        env: `WEED=${CACHE}/seaweedfs/bin/weed MINIO=${CACHE}/minio/bin/minio`,
        needs: [conda('seaweedfs', 'seaweedfs', 'weed'), conda('minio', 'minio-server', 'minio')],
      }),
    ),
    ...inArea(
      ['examples/kubernetes'],
      tool('kubernetes', 20, {
        env: pathWith('kubernetes', 'helm'),
        needs: [
          ROOT,
          conda('kubernetes', 'etcd kubernetes-server kubernetes-client', 'kube-apiserver'),
          conda('helm', 'kubernetes-helm=4.2', 'helm'),
        ],
      }),
    ),
    ...inArea(['Dockerfile', 'bin', 'examples/web-nodes'], {
      name: 'containers',
      command: 'test/tools/containers/web-example.sh',
      minutes: 8,
      needs: [{ what: 'Docker with Compose', command: 'docker compose version && docker info' }],
    }),
  ];
}

function benchmark(name: string, minutes: number): Step {
  return tool(`bench --against ${RELEASES.at(-1)} --only ${name}`, minutes, {
    name: `bench-${name}`,
    env: serverOf('valkey-9'),
    needs: [programs('cc'), VALKEY],
  });
}

export function drills(seed: number): Drill[] {
  return [
    ...simulatorDrills(seed),
    ...faultDrills(seed),
    ...redisDrills(seed),
    ...otherSoftwareDrills(seed),
    ...deploymentDrills(),
    ...inArea([...CONNECTIONS, ...CONSENSUS], benchmark('reads', 11), benchmark('writes', 10)),
    ...inArea(COMMANDS, benchmark('workloads', 6), benchmark('shapes', 35)),
    ...inArea([...MAIL_QUEUE, ...SMTP], benchmark('relay', 6)),
    ...inArea(['src/client/jobs'], benchmark('jobs', 4)),
    ...inArea(
      ['src/cli', 'src/client', 'src/gateway', 'src/mail', 'src/store/server'],
      tool('survey', 6, {
        env: serverOf('valkey-9'),
        needs: [VALKEY, ROOT, programs('postfix', 'opendkim', 'saslpasswd2')],
      }),
    ),
  ];
}
