// The ports and command lines of a test cluster, based on those of helios-cluster.
//
// A cluster owns a block of ports for as long as it listens on the first one. The blocks lie below
// the kernel's ephemeral ports, so neither another cluster nor an outgoing connection takes the
// port of a node that is starting or has been killed.

import { hash, randomInt } from 'node:crypto';
import type { Server } from 'node:net';
import { join } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import { DEFAULT_MAIL_NAMESPACE } from '../../base/protocol/key-declarations.js';
import { packagePath } from '../../platform/process.js';
import { bindPort } from '../../programs/cluster/bind-port.js';
import type { ChildSpec } from '../../programs/cluster/child.js';
import {
  type AtlasPlan,
  atlasSpec,
  type ClusterPlan,
  type Programs,
  type SmtpPlan,
  smtpSpec,
} from '../../programs/cluster/cluster-plan.js';
import type { HeliosOptions } from './api.js';
import { OFFSET_FILE_VARIABLE } from './clock-offset.js';
import { ERROR_CODE, HOST } from './protocol.js';
import { API_LOGIN, SMTP_FILES_VARIABLE } from './smtp-files.js';

const FIRST_PORT = 20_000;
const BLOCK_SIZE = 25;
const BLOCKS = 500;

/** The mail node's keys stay out of the application's database. */
export const MAIL_DATABASE = 15;

const PROGRAMS: Programs = {
  atlasd: packagePath('dist/testing/cluster/store-node.js'),
  smtp: packagePath('dist/testing/cluster/mail-node.js'),
};

export function offsetFileIn(directory: string): string {
  return join(directory, 'clock-offset');
}

export function smtpFilesIn(directory: string): string {
  return join(directory, 'smtp-files');
}

export interface ReservedPlan {
  readonly plan: ClusterPlan;
  /** Listens on `firstPort`. */
  readonly listener: Server;
  readonly firstPort: number;
}

export async function reservePlan(
  options: HeliosOptions,
  directory: string,
): Promise<ReservedPlan> {
  const firstBlock = randomInt(BLOCKS);
  let problem = '';
  for (let tried = 0; tried < BLOCKS; tried += 1) {
    const firstPort = FIRST_PORT + ((firstBlock + tried) % BLOCKS) * BLOCK_SIZE;
    const listener = await reserveBlock(firstPort);
    if (typeof listener !== 'string')
      return { plan: planBlock(options, directory, firstPort), listener, firstPort };
    problem = `port ${firstPort}: ${listener}`;
  }
  throw new OperationalError(ERROR_CODE, `no ports are available on ${HOST}; ${problem}`);
}

/** Returns the listener on the block's first port, or why one of its ports cannot be used. */
async function reserveBlock(firstPort: number): Promise<Server | string> {
  const listener = await bindPort(HOST, firstPort);
  if (typeof listener === 'string') return listener;
  for (let port = firstPort + 1; port < firstPort + BLOCK_SIZE; port += 1) {
    const probe = await bindPort(HOST, port);
    if (typeof probe === 'string') {
      listener.close();
      return probe;
    }
    probe.close();
  }
  return listener;
}

function planBlock(
  { nodes = 1, mail = false, password = '' }: HeliosOptions,
  dataDir: string,
  firstPort: number,
): ClusterPlan {
  let lastPort = firstPort;
  const takePort = (): number => ++lastPort;
  const atlas = Array.from({ length: nodes }, (_, at) => ({
    id: `node-${at + 1}`,
    shard: 0,
    directory: join(dataDir, `node${at + 1}`),
    port: takePort(),
    raftPort: takePort(),
    metricsPort: 0,
    httpPort: 0,
  }));
  const smtp = {
    id: 'smtp-1',
    directory: join(dataDir, 'smtp1'),
    port: takePort(),
    apiPort: takePort(),
    metricsPort: takePort(),
  };
  const mailbox = { port: takePort(), directory: join(dataDir, 'mailbox') };
  return {
    host: HOST,
    dataDir,
    password,
    atlas,
    smtp: mail ? [smtp] : [],
    nextHop: { host: HOST, port: mailbox.port },
    mailbox: mail ? mailbox : null,
  };
}

/** To stay small, a store node has no HTTP listeners or disk reserve, and a 1 MB young heap. */
export function testStoreSpec(
  plan: ClusterPlan,
  node: AtlasPlan,
  args: readonly string[],
): ChildSpec {
  const spec = atlasSpec(plan, node, PROGRAMS);
  const withoutHttp = spec.argv.filter((flag) => !/^-(?:metrics-port|gateway-listen)=/.test(flag));
  return {
    ...spec,
    argv: ['--max-semi-space-size=1', ...withoutHttp, ...args],
    env: {
      ...spec.env,
      HELIOS_DISK_RESERVE: '0',
      [OFFSET_FILE_VARIABLE]: offsetFileIn(plan.dataDir),
    },
  };
}

/** The mail node has no rate limits, and recovers from a fault within seconds. */
export function testMailSpec(plan: ClusterPlan, node: SmtpPlan): ChildSpec {
  const spec = smtpSpec(plan, node, PROGRAMS);
  return {
    ...spec,
    argv: [
      ...spec.argv,
      '-limits=name=ip max=unlimited',
      '-smtp-hostname=helios.test',
      '-queue-retry-schedule=1s,...',
      '-queue-lease=5s',
      '-history-enabled=false',
      `-smtp-auth-users=${API_LOGIN.name}:{SHA256}${hash('sha256', API_LOGIN.password)}`,
      '-smtp-auth-senders=any',
      `-store-namespace=${DEFAULT_MAIL_NAMESPACE}`,
    ],
    env: {
      ...spec.env,
      VALKEY_URL: `${spec.env.VALKEY_URL}/${MAIL_DATABASE}`,
      [SMTP_FILES_VARIABLE]: smtpFilesIn(plan.dataDir),
    },
  };
}
