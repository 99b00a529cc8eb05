// An SMTP node: creates its parts, and starts and stops them in order. It runs either its own SMTP
// servers or a library user's server (shared-mail.ts).

import type { SMTPServer } from 'smtp-server';
import { reasonOf } from '../../base/errors.js';
import {
  CONFIG_IN_EFFECT,
  type ConfigStatus,
  configStatusFields,
} from '../../base/reports/config-status.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import {
  Cluster,
  lookAtCluster,
  type WantedState,
  wantState,
} from '../../client/coordination/cluster.js';
import type { ClusterView, NodeState } from '../../client/coordination/view.js';
import type { Logger } from '../../observe/logger.js';
import type { HttpHandler, HttpListener } from '../../platform/http/http.js';
import type { Clock } from '../../platform/time/clock.js';
import { listenStatus } from '../../service/endpoints.js';
import { logReload } from '../../service/reload.js';
import { fileLoginDigests } from '../access/file-logins.js';
import { ApiListener } from '../api/listener.js';
import { SendingApi } from '../api/sending-api.js';
import { mailKeys } from '../keys.js';
import { QueueControl } from '../queue/queue-control.js';
import { SmtpCallbacks } from '../receive/adapter/callbacks.js';
import { SmtpListener } from '../receive/adapter/listener.js';
import type { CustomServerOptions } from '../receive/adapter/program-options.js';
import { ProxyPort } from '../receive/adapter/proxy-port.js';
import { ProxyPresence } from '../receive/adapter/proxy-presence.js';
import { commonSettingDigests } from '../settings/common-settings.js';
import { type MailConfig, type MailSettings, mailSettings } from '../settings/settings.js';
import { SettingsFollower } from '../settings/settings-follower.js';
import { withSharedSettings } from '../settings/shared-settings.js';
import { planStoreReload } from '../settings/store-reload.js';
import { requestAuditor } from '../status/audit.js';
import {
  addClusterMetrics,
  clusterStatus,
  logEvent,
  nodeList,
  withNodeStates,
} from '../status/cluster-status.js';
import { ListApi } from '../status/list-api.js';
import { statusHandler } from '../status/status-server.js';
import { addConfigMetrics } from '../telemetry/config-metrics.js';
import { addCapacityMetrics, type SmtpMetrics } from '../telemetry/metrics.js';
import { type MailFiles, type MailParts, MailService } from './mail-service.js';
import { MaintenanceMode, type NodeListener } from './maintenance-mode.js';
import { isPoolRemoved, poolsSharedAt } from './pool-origin.js';

const FAILURES_SHOWN = 50;
const HEARTBEAT_MS = 2_000;
const HEARTBEAT_TIMEOUT_MS = 8_000;
/** A failed node stays listed over a long weekend, or until somebody removes it. */
const FAILED_NODE_TTL_MS = 4 * 86_400_000;

export class SmtpNode {
  #config: MailConfig;
  #settingDigests: Record<string, string>;
  #fileLogins: readonly string[] | null;
  readonly #log: Logger;
  readonly service: MailService;
  readonly cluster: Cluster;
  readonly callbacks: SmtpCallbacks;
  readonly settings: SettingsFollower<MailSettings>;
  readonly api: SendingApi;
  readonly #apiListener: ApiListener;
  readonly #maintenance: MaintenanceMode;
  readonly #servers: SmtpListener;
  #listener: NodeListener;
  readonly #proxyPort: ProxyPort;
  readonly #statusHandler: HttpHandler;
  #http: HttpListener | null = null;
  #shutdown: Promise<void> | null = null;

  constructor(parts: MailParts, configStatus = (): ConfigStatus => CONFIG_IN_EFFECT, version = '') {
    const { config, log } = parts;
    const { clock } = parts.platform;
    this.#config = config;
    this.#settingDigests = commonSettingDigests(config);
    this.#fileLogins = fileLoginDigests(config.authUsers);
    this.#log = log;
    const service = new MailService(parts, {
      nodeCount: () => this.#runningNodeCount(),
      hostnames: () => this.cluster.view.nodes.map(({ facts }) => String(facts.hostname)),
      smtpPort: () => this.smtpPort,
      pollSettings: () => void this.settings.poll(),
      hasSettings: () => this.#hasSettings(),
      poolsSharedAt: () => poolsSharedAt(this.settings.facts),
      isPoolRemoved: (facts) => isPoolRemoved(facts, this.settings.facts, this.cluster.view.nodes),
    });
    this.service = service;
    this.settings = this.#followSettings();
    this.cluster = this.#openCluster(parts, configStatus, version);
    service.lists.nodes = () => this.cluster.view.nodes;
    const { reception, calls } = service;
    this.callbacks = new SmtpCallbacks(reception);
    this.#servers = new SmtpListener({
      config,
      reception,
      callbacks: this.callbacks,
      clock,
      log: log.child('smtp'),
    });
    this.#listener = this.#servers;
    const messages = new QueueControl(calls.waiting, config.namespace, clock);
    this.api = new SendingApi(reception, messages.history);
    this.#apiListener = new ApiListener(reception, this.api);
    this.#maintenance = new MaintenanceMode({
      listener: () => this.#listener,
      apiListener: this.#apiListener,
      openWorker: () => service.openWorker(),
      mayDeliver: () => this.settings.isReady,
      drainTimeoutMs: config.drainTimeoutMs,
      answerTimeoutMs: () => this.#config.nextHopDrainMs,
      announce: (state) => this.cluster.announce(state),
      log,
    });
    this.#proxyPort = new ProxyPort({
      host: config.smtpHost,
      port: config.proxyPort,
      presence: new ProxyPresence(
        calls.advisory,
        mailKeys(config.namespace).proxyKey,
        () => service.lists.sealed?.sealer ?? null,
      ),
      onChange: () => void this.cluster.announce(this.#maintenance.state),
      clock,
      unready: () => this.#notReadyReasons(),
      accept: (socket, client) => this.#servers.serveProxied(socket, client),
      log: log.child('proxy'),
    });
    this.#statusHandler = this.#buildHandler(clock, messages);
    addClusterMetrics(this.metrics.registry, () => this.cluster.view);
    addConfigMetrics(this.metrics.registry, configStatus);
    addCapacityMetrics(this.metrics.registry, () => service.capacity.use);
    this.metrics.watch({
      storeUp: () => this.storeUp,
      activeConnections: () => this.#connectionCount,
      activeDeliveries: () => this.#maintenance.deliveries,
      depth: () => service.queue.depth(),
    });
  }

  get metrics(): SmtpMetrics {
    return this.service.metrics;
  }

  get smtpPort(): number {
    return this.#listener.port;
  }

  /** 0 if the sending API is off. */
  get apiPort(): number {
    return this.#apiListener.port;
  }

  get httpPort(): number {
    return this.#http?.port ?? 0;
  }

  get storeUp(): boolean {
    return this.service.store.up && this.service.calls.isReady;
  }

  get state(): NodeState {
    return this.#maintenance.state;
  }

  /**
   * Rejects with E_LISTEN if a port cannot be used. If the store is down, the node starts and waits
   * for it.
   */
  start(): Promise<void> {
    this.#servers.makeServers();
    return this.#start(true);
  }

  /** Like start(), but with the caller's server. `hasHttp` enables the HTTP listener. */
  serve(server: SMTPServer, hasHttp: boolean): Promise<void> {
    return this.#start(hasHttp, server);
  }

  createServer(options: CustomServerOptions): SMTPServer {
    return this.#servers.createCustomServer(options);
  }

  /** Like start(), but opens no port. The caller's listener opens sessions at the reception. */
  startWith(listener: NodeListener): Promise<void> {
    this.#listener = listener;
    return this.#start(false);
  }

  /** Starts delivery only, without listening or joining the node registry. */
  async deliver(): Promise<void> {
    this.#resume();
    await this.service.calls.isAvailable(this.#config.commandTimeoutMs);
    await this.#loadSharedState();
    if (this.#shutdown !== null) return;
    await this.#maintenance.start();
    this.service.start();
  }

  async #start(hasHttp: boolean, customServer?: SMTPServer): Promise<void> {
    this.#resume();
    try {
      if (customServer !== undefined) this.#servers.takeServer(customServer);
      if (hasHttp) this.#http = await listenStatus(this.#config, this.#log, this.#statusHandler);
      if (!(await this.service.calls.isAvailable(this.#config.commandTimeoutMs))) {
        this.#log.warn('Starting without the store: mail is refused with 451 until it is up');
      }
      await this.#loadSharedState();
      if (this.#shutdown !== null) return;
      if (this.#listener === this.#servers) await this.#proxyPort.start();
      await this.#maintenance.start();
    } catch (error) {
      this.#proxyPort.close();
      await this.#http?.close();
      this.#http = null;
      this.service.limits.stop();
      this.service.store.suspend();
      throw error;
    }
    this.service.start();
    const joined = this.cluster.join(this.#maintenance.state);
    if (this.service.calls.isReady) await joined;
    logRelayRules(this.#log, this.#config);
    this.#log.info('Ready', {
      node: this.#config.nodeId,
      ...(this.storeUp ? {} : { store: 'unavailable; mail gets 451 until it is back' }),
      smtp: this.smtpPort,
      ...this.#listener.userPorts,
      ...(this.apiPort !== 0 && { api: this.apiPort }),
      http: this.httpPort,
    });
  }

  async #loadSharedState(): Promise<void> {
    const { capacity, limits, lists } = this.service;
    await this.settings.poll();
    await capacity.measure();
    await Promise.all([limits.loadOverrides(), lists.poll()]);
  }

  /** Lets the first client after an outage through without waiting for a poll. */
  async #hasSettings(): Promise<boolean> {
    if (!this.settings.isReady) await this.settings.poll();
    return this.settings.isReady;
  }

  #followSettings(): SettingsFollower<MailSettings> {
    return new SettingsFollower(this.#config, {
      rows: mailSettings,
      store: this.service.calls.waiting,
      load: () => this.service.lists.loadSettings(),
      merge: withSharedSettings,
      use: (config) => {
        if (this.#shutdown !== null) return;
        this.service.useConfig(config);
        this.#useConfig(config);
      },
      onReady: () => this.#maintenance.renewWorker(),
      onChange: () => void this.cluster.announce(this.#maintenance.state),
      log: this.#log,
    });
  }

  #useConfig(config: MailConfig): void {
    this.#config = config;
    this.#settingDigests = commonSettingDigests(config);
    this.#maintenance.renewWorker();
  }

  /** A failed start has suspended the store connection, so that the process can exit. */
  #resume(): void {
    if (this.#shutdown !== null) return;
    this.service.store.reopen();
    this.service.limits.resume();
  }

  /** Applies a new configuration without downtime, and returns the changes that need a restart. */
  reload(files: MailFiles): readonly string[] {
    const reload = planStoreReload(mailSettings, this.settings.own, files.config);
    this.service.lists.checkSecrets(reload.config.listSecrets);
    const config = this.settings.reload(reload.config);
    this.#fileLogins = fileLoginDigests(config.authUsers);
    reload.updateCredentials(this.service.store, files.storeTls);
    this.service.use({ ...files, config });
    this.#useConfig(config);
    this.#listener.renew();
    logRelayRules(this.#log, config);
    logReload(this.#log, reload);
    return reload.kept;
  }

  /**
   * Enters or leaves maintenance. The state persists across restarts. Resolves when the transition
   * is complete, and rejects if the store is unavailable.
   */
  async want(state: WantedState): Promise<void> {
    const { nodeId, namespace } = this.#config;
    await wantState(this.service.calls.waiting, namespace, nodeId, state);
    await this.cluster.announce(this.#maintenance.state);
    await this.#maintenance.want(state);
  }

  /**
   * Finishes current work within the drain timeout, releases the leases and closes everything. May
   * be called more than once.
   */
  stop(): Promise<void> {
    this.#shutdown ??= this.#stop();
    return this.#shutdown;
  }

  async #stop(): Promise<void> {
    const { drainTimeoutMs } = this.#config;
    this.#log.info('Stopping', { drainMs: drainTimeoutMs });
    this.#proxyPort.close();
    await this.#maintenance.end();
    await this.service.stop();
    const left = this.cluster.leave().catch((error: unknown) => {
      this.#log.debug('Failed to deregister; the lease will expire', { reason: reasonOf(error) });
    });
    if (this.service.calls.isReady) await left;
    await this.#http?.close();
    await this.service.calls.close();
    this.#log.info('Stopped');
  }

  #openCluster(
    { platform: { clock, loadMeter }, log, config }: MailParts,
    configStatus: () => ConfigStatus,
    version: string,
  ): Cluster {
    const startedAt = clock.now();
    const load = loadMeter();
    const { capacity } = this.service;
    return new Cluster(this.service.store, config.nodeId, {
      prefix: config.namespace,
      heartbeatMs: HEARTBEAT_MS,
      failureMs: HEARTBEAT_TIMEOUT_MS,
      clock,
      forgetMs: FAILED_NODE_TTL_MS,
      facts: () => {
        // Measure now, so that the probe and the heartbeat share one log entry.
        capacity.measureEarly();
        return {
          hostname: config.hostname,
          region: config.region,
          weight: config.proxyWeight,
          proxy_address: config.proxyAddress,
          proxy_port: this.#proxyPort.port,
          derives_proxy_key: true,
          smtp_port: this.smtpPort,
          implicit_tls: this.#listener.userPorts.submissions === this.smtpPort,
          proxy_from: this.#config.proxyFrom,
          http_port: this.httpPort,
          ...(this.apiPort !== 0 && { api_port: this.apiPort }),
          started_at: startedAt,
          connections: this.#connectionCount,
          accepted: this.service.reception.accepted,
          deliveries: this.#maintenance.deliveries,
          delivers: this.#config.concurrency > 0 && this.settings.isReady,
          has_submissions: this.service.reception.hasSubmissions,
          settings: this.#settingDigests,
          shared_settings: this.settings.facts,
          ...this.service.deliveryFacts,
          greylists: this.#config.greylistMs > 0,
          holds_refused: this.#config.holdsRefused,
          queue_bytes: capacity.use.bytes,
          queue_max_bytes: capacity.use.maxBytes,
          queue_refusal: capacity.use.refusal,
          queue_login: capacity.fillingLogin,
          load: load(),
          refused: this.service.refusals.counts,
          limits: this.#config.limits,
          rate_limit_prefix: this.#config.ratePrefix,
          file_logins: this.service.reception.hasCustomServer ? null : this.#fileLogins,
          lists: this.service.lists.facts,
          problems: [...this.service.problems, this.#proxyPort.problem].filter(Boolean),
          version,
          stale_store_hosts: this.service.store.staleHosts,
          ...configStatusFields(configStatus()),
          at: clock.now(),
        };
      },
      onEvent: (event) => logEvent(log.child('cluster'), event),
      onWanted: (state) => void this.#maintenance.want(state),
      onError: (error) => {
        const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
        log[level]('Heartbeat failed', { reason: reasonOf(error) });
      },
    });
  }

  get #connectionCount(): number {
    return this.#listener.active + this.#apiListener.active;
  }

  #runningNodeCount(): number {
    return this.cluster.view.nodes.filter(({ isRunning }) => isRunning).length;
  }

  #readCluster(): Promise<ClusterView> {
    return lookAtCluster(this.service.calls.waiting, this.#config.namespace);
  }

  /** A full queue is not listed: clients may still connect, and then get 452. */
  #notReadyReasons(): string[] {
    return [
      ...(this.service.calls.isReady ? [] : ['the store is not connected']),
      ...(this.service.calls.isReady && !this.settings.isReady
        ? ['the shared settings are not loaded']
        : []),
      ...(this.#shutdown === null ? [] : ['the node is stopping']),
      ...(this.#maintenance.state === 'active'
        ? []
        : [`the node is in the state ${this.#maintenance.state}`]),
    ];
  }

  #buildHandler(clock: Clock, messages: QueueControl): HttpHandler {
    const { queue, capacity, lists, calls } = this.service;
    const { namespace, nodeId, storeUrl } = this.#config;
    const store = calls.waiting;
    const log = this.#log;
    const audit = requestAuditor(this.service.store, nodeId, log);
    const listApi = new ListApi({ lists, store, db: storeUrl.db, namespace, clock, audit, log });
    lists.onRequest = (request) => void listApi.answerRelayed(request);
    return statusHandler(
      {
        unready: () => [
          ...this.#notReadyReasons(),
          ...(capacity.use.refusesAll ? [capacity.use.refusal] : []),
        ],
        registry: this.metrics.registry,
        sessions: async () => ({
          sessions: withNodeStates(await this.service.sessions.list(), await this.#readCluster()),
        }),
        nodes: async () => ({ nodes: nodeList(await this.#readCluster()) }),
        cluster: async () => clusterStatus(await this.#readCluster()),
        want: (state) => this.want(state),
        state: () => this.#maintenance.state,
        queue: async () => ({
          ...(await queue.depth()),
          delivering_here: this.#maintenance.deliveries,
          last_failed: await queue.failures(FAILURES_SHOWN),
        }),
        messages,
        lists: listApi,
        audit,
      },
      this.#config.metricsToken,
    );
  }
}

/** Logs the relay rules, and warns about a host name that other servers would reject. */
function logRelayRules(log: Logger, config: MailConfig): void {
  const { mynetworks, relayDomains, authUsers, hostname, nextHopHost } = config;
  log.info('Relay rules', {
    mynetworks: mynetworks.map((network) => network.text),
    relayDomains,
    users: authUsers.length,
  });
  if (nextHopHost !== null || hostname.includes('.')) return;
  log.warn('smtp.hostname is not fully qualified; many servers will refuse its mail', { hostname });
}
