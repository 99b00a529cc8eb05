// A helios-proxy in this process.

import type { SecureContext } from 'node:tls';
import { SmtpProxy } from '../../../src/mail/proxy/proxy.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { proxyConfigOf } from '../../harness/settings.js';
import { eventually } from '../../harness/waiting.js';
import { httpJson } from './node.js';
import { clusterFlags, urlOf } from './store.js';

export async function startProxy(
  store: Daemon,
  flags: readonly string[] = [],
  tls: SecureContext | null = null,
  log = silentLogger,
  clock = systemClock,
): Promise<SmtpProxy> {
  const defaults = [`--valkey-url=${urlOf(store)}`, '--metrics-port=0'];
  if (!flags.some((flag) => flag.startsWith('--smtp-ports='))) defaults.push('--smtp-port=0');
  defaults.push(...clusterFlags(urlOf(store)));
  const proxy = new SmtpProxy({
    config: proxyConfigOf(...defaults, '--nodes-check-interval=100ms', ...flags),
    tls,
    chooser: null,
    storeTls: { ca: undefined, cert: undefined, key: undefined, verify: true },
    clock,
    log,
  });
  await proxy.start();
  return proxy;
}

export interface ListedNode {
  readonly id: string;
  readonly port: number;
  readonly state: string;
  readonly sessions: number;
}

export async function nodesOf(proxy: SmtpProxy): Promise<ListedNode[]> {
  return (await httpJson(proxy.httpPort, '/nodes')).nodes as ListedNode[];
}

/** Resolves when the proxy routes sessions to the given number of nodes. */
export async function waitForNodes(proxy: SmtpProxy, count: number): Promise<void> {
  await eventually(`${count} nodes are up`, async () => {
    return (await nodesOf(proxy)).filter(({ state }) => state === 'up').length === count;
  });
}
