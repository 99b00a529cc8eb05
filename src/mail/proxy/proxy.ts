// helios-proxy: creates its parts, and starts and stops them in order.

import type { SecureContext } from 'node:tls';
import { CONFIG_IN_EFFECT, type ConfigStatus } from '../../base/reports/config-status.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { StoreTls } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { HttpListener } from '../../platform/http/http.js';
import { systemProcess } from '../../platform/process.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import {
  getRoute,
  healthRoutes,
  listenStatus,
  MAIL_PROBES,
  metricsRoute,
  readOnlyHandler,
} from '../../service/endpoints.js';
import { logReload } from '../../service/reload.js';
import { json } from '../../service/response.js';
import { mailKeys } from '../keys.js';
import { openStore } from '../settings/open-store.js';
import type { MailPort } from '../settings/ports.js';
import { planStoreReload } from '../settings/store-reload.js';
import { startProxyReports } from '../status/proxy-reports.js';
import { addConfigMetrics } from '../telemetry/config-metrics.js';
import { Affinity } from './affinity.js';
import type { Chooser } from './balance.js';
import { NodeConnector } from './connector.js';
import { ProxyListener } from './listener.js';
import { ProxyMetrics } from './metrics.js';
import { NodePool, type ProxyNode } from './node-pool.js';
import { NodeWatch } from './node-watch.js';
import { ProxyKey } from './proxy-key.js';
import { type ProxyConfig, proxySettings } from './settings.js';

export interface ProxyParts {
  readonly config: ProxyConfig;
  /** For STARTTLS; null if it is not offered. */
  readonly tls: SecureContext | null;
  readonly storeTls: StoreTls;
  /** Null: `nodes.balance` decides. */
  readonly chooser: Chooser | null;
  readonly clock: Clock;
  readonly log: Logger;
}

export class SmtpProxy {
  #config: ProxyConfig;
  readonly #log: Logger;
  readonly #calls: CallPolicy;
  readonly #key: ProxyKey;
  readonly #pool: NodePool;
  readonly #nodeWatch: NodeWatch;
  readonly #listener: ProxyListener;
  readonly #metrics: ProxyMetrics;
  #http: HttpListener | null = null;
  readonly #clock: Clock;
  readonly #configStatus: () => ConfigStatus;
  #reports: Timer | null = null;
  #isListening = false;
  #isStopping = false;

  constructor(parts: ProxyParts, configStatus = (): ConfigStatus => CONFIG_IN_EFFECT) {
    const { config, tls, clock, log } = parts;
    this.#config = config;
    this.#log = log;
    this.#clock = clock;
    this.#configStatus = configStatus;
    this.#calls = openStore(parts, {
      clientName: 'helios-proxy',
      homeKey: () => `${config.namespace}{cluster}:probe`,
      whenDown: 'Store unavailable; using the last known SMTP nodes',
    });
    const store = this.#calls.advisory;
    const key = new ProxyKey(store, mailKeys(config.namespace).proxyKey, clock);
    key.useSecrets(config.listSecrets);
    this.#key = key;
    this.#pool = new NodePool({
      balance: config.balance,
      chooser: parts.chooser,
      slowStartMs: config.slowStartMs,
      region: config.region,
      fall: config.checkFall,
      rise: config.checkRise,
      clock,
      onChange: ({ id, isUp }) => {
        if (isUp) log.info('Node is up', { node: id });
        else log.warn('Node is unreachable or refuses mail', { node: id });
      },
    });
    const connector = new NodeConnector({ ...config, key, pool: this.#pool, clock });
    this.#nodeWatch = new NodeWatch({
      store,
      namespace: config.namespace,
      key,
      pool: this.#pool,
      connector,
      intervalMs: config.checkMs,
      clock,
      log,
    });
    this.#listener = new ProxyListener({
      config,
      tls,
      clock,
      log,
      connector,
      pool: this.#pool,
      affinity: new Affinity({ ...config, store, log }),
      waitTimeoutMs: config.waitTimeoutMs,
      onMove: () => this.#metrics.moves.inc(),
    });
    this.#metrics = new ProxyMetrics(this.#pool, () => this.#listener.active);
    addConfigMetrics(this.#metrics.registry, configStatus);
  }

  get smtpPort(): number {
    return this.smtpPorts[0]!.port;
  }

  get smtpPorts(): readonly MailPort[] {
    return this.#listener.ports;
  }

  get httpPort(): number {
    return this.#http?.port ?? 0;
  }

  /** Rejects with E_LISTEN. Clients wait while no node is known. */
  async start(): Promise<void> {
    try {
      this.#http = await this.#listenHttp();
      await this.#calls.isAvailable(this.#config.commandTimeoutMs);
      await this.#nodeWatch.start();
      await this.#listener.listen();
      this.#isListening = true;
    } catch (error) {
      await this.#close();
      throw error;
    }
    this.#reports = startProxyReports({
      store: this.#calls.store,
      namespace: this.#config.namespace,
      id: `${systemProcess.hostname}:${this.smtpPort}`,
      status: this.#configStatus,
      clock: this.#clock,
      log: this.#log,
    });
    const nodes = this.#pool.nodes.map(({ id }) => id);
    const ports = this.smtpPorts.map(({ port }) => port);
    const smtp = ports.length > 1 ? ports.join() : ports[0];
    this.#log.info('Ready', { smtp, http: this.httpPort, nodes });
  }

  /** Replaces the certificate and the secrets. Returns the changes that need a restart. */
  reload({
    config,
    tls,
    storeTls,
  }: Pick<ProxyParts, 'config' | 'tls' | 'storeTls'>): readonly string[] {
    const reload = planStoreReload(proxySettings, this.#config, config);
    this.#config = reload.config;
    this.#key.useSecrets(reload.config.listSecrets);
    // A port with implicit TLS stays open until a restart, and needs a certificate.
    if (tls !== null) this.#listener.tls = tls;
    reload.updateCredentials(this.#calls.store, storeTls);
    logReload(this.#log, reload);
    return reload.kept;
  }

  /** Finishes the running transactions within the drain timeout. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#reports?.cancel();
    const { drainTimeoutMs } = this.#config;
    this.#log.info('Stopping', { drainMs: drainTimeoutMs });
    await this.#listener.stop(drainTimeoutMs);
    await this.#close();
    this.#log.info('Stopped');
  }

  async #close(): Promise<void> {
    this.#nodeWatch.stop();
    await this.#http?.close();
    await this.#calls.close();
  }

  #listenHttp(): Promise<HttpListener> {
    const handler = readOnlyHandler([
      ...healthRoutes(MAIL_PROBES, () => this.#notReadyReasons()),
      metricsRoute(this.#metrics.registry),
      getRoute('/nodes', () => json(200, { nodes: this.#pool.nodes.map(nodeStatus) })),
    ]);
    return listenStatus(this.#config, this.#log, handler);
  }

  #notReadyReasons(): string[] {
    if (this.#isStopping) return ['the proxy is stopping'];
    if (!this.#isListening) return ['the proxy is starting'];
    const hasNode = this.#pool.nodes.some(({ isUp, facts }) => isUp && !facts.isLeaving);
    return hasNode ? [] : ['no SMTP node is available'];
  }
}

function nodeStatus({ facts, isUp, sessions }: ProxyNode): unknown {
  const { start: _, isLeaving, ...shown } = facts;
  return { ...shown, state: isLeaving ? 'leaving' : isUp ? 'up' : 'down', sessions };
}
