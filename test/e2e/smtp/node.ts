// Starts SMTP nodes for tests, in this process or as child processes.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { SmtpNode } from '../../../src/mail/node/node.js';
import { systemMailPlatform } from '../../../src/mail/platform/mail-platform.js';
import { readFiles } from '../../../src/mail/settings/key-files.js';
import { type LogFields, type Logger, silentLogger } from '../../../src/observe/logger.js';
import { type Clock, systemClock } from '../../../src/platform/time/clock.js';
import { type Daemon, END_WITH_PARENT } from '../../harness/daemon.js';
import { REPOSITORY } from '../../harness/repository.js';
import { mailConfigOf } from '../../harness/settings.js';
import { eventually } from '../../harness/waiting.js';
import { clusterFlags, storeClient } from './store.js';

/** Options of a test node. `yaml` holds any further configuration. */
export interface TestNodeOptions {
  readonly id: string;
  readonly storeUrl: string;
  /** Port of a local next hop, or null to use the configured routing. */
  readonly nextHopPort: number | null;
  readonly yaml?: string;
  /** Only for `startNode`. Defaults to a silent logger. */
  readonly log?: Logger;
  /** For `startNode`. */
  readonly clock?: Clock;
  /** Additional flags for `spawnNode`, which override the defaults. */
  readonly flags?: readonly string[];
}

export const NO_CONNECTION_LIMIT = 'limits: [{ name: ip, max: unlimited }]';

/** The command timeout is long because a store on a busy machine may take seconds to reply. */
const TEST_YAML = `
store: { command_timeout: 10s }
queue: { concurrency: 4, lease: 10s }
next_hop: { tls: none, timeout: 5s, drain_timeout: 1s }
smtp: { host: 127.0.0.1, drain_timeout: 3s, hostname: mx.test }
metrics: { host: 127.0.0.1 }
${NO_CONNECTION_LIMIT}
log: { level: silent }
`;

/** Builds a `limits` setting with a single per-client limit, like the default. */
export function perClientLimit(max: number, more = 'of: connections, per: 1m'): string {
  return `[{ name: ip, by: client, max: ${max}, ${more} }]`;
}

function flagsOf(options: TestNodeOptions): string[] {
  const { nextHopPort: port } = options;
  return [
    // An address without a DNS server, so that reverse lookups never reach the system resolver.
    ...(port === null ? [] : ['--next-hop-dns=127.0.0.1:9']),
    ...(port === null ? [] : ['--next-hop-host=127.0.0.1', `--next-hop-port=${port}`]),
    `--node-id=${options.id}`,
    `--valkey-url=${options.storeUrl}`,
    ...(options.yaml?.includes('ports:') ? [] : ['--smtp-port=0']),
    '--metrics-port=0',
    ...clusterFlags(options.storeUrl),
  ];
}

export interface NodeTls {
  readonly cert: string;
  readonly key: string;
}

/** A node in this process. */
export async function startNode(
  options: TestNodeOptions,
  tls: NodeTls | null = null,
): Promise<SmtpNode> {
  const config = mailConfigOf(options.yaml ?? TEST_YAML, flagsOf(options));
  const node = new SmtpNode({
    config,
    ...readFiles(config),
    tls,
    platform: { ...systemMailPlatform, clock: options.clock ?? systemClock },
    log: options.log ?? silentLogger,
  });
  await node.start();
  return node;
}

export type LogLine = LogFields & { readonly event: string };

/** A logger that appends everything above debug level to `lines`. */
export function recordingLogger(lines: LogLine[]): Logger {
  const write = (event: string, fields: LogFields = {}): void => {
    lines.push({ event, ...fields });
  };
  const log: Logger = { child: () => log, debug() {}, info: write, warn: write, error: write };
  return log;
}

/** The configuration of a test node with some sections replaced, each given as a flow map. */
export function testYaml(sections: Readonly<Record<string, string>>): string {
  const lines = TEST_YAML.trim()
    .split('\n')
    .filter((line) => !(line.slice(0, line.indexOf(':')) in sections));
  const given = Object.entries(sections).map(([name, map]) => `${name}: ${map}`);
  return [...lines, ...given].join('\n');
}

/** Starts a node as a child process, configured by the existing `yamlFile`. */
export function spawnNode(
  options: TestNodeOptions,
  yamlFile: string,
  checkout = REPOSITORY,
): ChildProcess {
  const flags = [...flagsOf(options), ...(options.flags ?? []), '--config', yamlFile];
  return spawn(join(checkout, 'bin/helios-smtp'), flags, {
    env: { ...process.env, NODE_ID: '', VALKEY_URL: '', NODE_OPTIONS: END_WITH_PARENT },
  });
}

export function endProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => {
    child.once('exit', () => resolve());
    child.kill(signal);
  });
}

export async function httpJson(port: number, path: string): Promise<Record<string, unknown>> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return (await response.json()) as Record<string, unknown>;
}

/** The ports of a node process, which it registers in the store. */
export async function registeredPorts(
  id: string,
  store: Daemon,
): Promise<{ smtp_port: number; http_port: number }> {
  const redis = storeClient(store);
  const key = 'helios:mail:{cluster}:nodes';
  const record = await eventually(`${id} has registered`, () => redis.hget(key, id));
  redis.disconnect();
  return JSON.parse(record.slice(record.indexOf('{'))) as { smtp_port: number; http_port: number };
}
