// helios-policy: creates its parts, and starts and stops them in order.

import { reasonOf } from '../../base/errors.js';
import {
  CONFIG_IN_EFFECT,
  type ConfigStatus,
  configStatusFields,
} from '../../base/reports/config-status.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import { type StoreTls, StoreUnavailableError } from '../../client/connection/store.js';
import { Cluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import type { Logger } from '../../observe/logger.js';
import { systemEntropy } from '../../platform/crypto/entropy.js';
import type { HttpListener } from '../../platform/http/http.js';
import type { Clock } from '../../platform/time/clock.js';
import {
  healthRoutes,
  listenStatus,
  MAIL_PROBES,
  metricsRoute,
  readOnlyHandler,
} from '../../service/endpoints.js';
import { logReload } from '../../service/reload.js';
import { allowlistWarnings } from '../address/access-list.js';
import { limitDeclarations, limitPrefix } from '../keys.js';
import { Greylist } from '../limits/greylist.js';
import { GreylistExemptions } from '../limits/greylist-exemptions.js';
import { RateLimits } from '../limits/limits.js';
import { OverrideCache } from '../limits/override-cache.js';
import { OverrideStore } from '../limits/override-store.js';
import { RecentRefusals } from '../limits/recent-refusals.js';
import { CachedSettings } from '../lists/cached-settings.js';
import { SealedStore } from '../lists/sealed-store.js';
import { Sealer } from '../lists/sealing.js';
import { readStoreFiles } from '../settings/key-files.js';
import { openStore } from '../settings/open-store.js';
import { SettingsFollower } from '../settings/settings-follower.js';
import { planStoreReload } from '../settings/store-reload.js';
import { addConfigMetrics } from '../telemetry/config-metrics.js';
import { withSharedLimits } from './config.js';
import { Decisions } from './decisions.js';
import { PolicyListener } from './listener.js';
import { PolicyMetrics } from './metrics.js';
import type { PolicyRequest } from './protocol.js';
import { rateLimitReply } from './replies.js';
import { Reservations } from './reservations.js';
import { type PolicyConfig, type PolicySettings, policySettings } from './settings.js';

export interface PolicyParts {
  readonly config: PolicyConfig;
  readonly storeTls: StoreTls;
  readonly clock: Clock;
  readonly log: Logger;
}

const HEARTBEAT_MS = 2_000;
const HEARTBEAT_TIMEOUT_MS = 8_000;

export class PolicyServer {
  #deps: PolicyParts;
  readonly #calls: CallPolicy;
  readonly #refusals: RecentRefusals;
  readonly #dryRunRefusals: RecentRefusals;
  readonly #metrics: PolicyMetrics;
  readonly #limits: RateLimits;
  readonly #decisions: Decisions;
  readonly #listener: PolicyListener;
  readonly #cluster: Cluster;
  readonly #settings: SettingsFollower<PolicySettings>;
  /** Null without lists.secret. */
  #sealed: SealedStore | null;
  #http: HttpListener | null = null;
  #isListening = false;
  #isStopping = false;

  /** Throws ConfigError. */
  constructor(parts: PolicyParts, configStatus = (): ConfigStatus => CONFIG_IN_EFFECT) {
    const { config, clock, log } = parts;
    const exemptions = readExemptions(config, log);
    this.#deps = parts;
    this.#calls = openStore(parts, {
      clientName: `helios-policy-${config.nodeId}`,
      homeKey: (store) => `${limitPrefix(config.ratePrefix, store)}_probe`,
      declarations: limitDeclarations(config.namespace, config.ratePrefix),
      whenDown: 'Store unavailable; limits follow on_store_error',
    });
    this.#refusals = new RecentRefusals(clock);
    this.#dryRunRefusals = new RecentRefusals(clock);
    this.#metrics = new PolicyMetrics(config.nodeId, {
      storeUp: () => this.#calls.isReady && this.#calls.store.up,
      connections: () => this.#listener.connections,
    });
    this.#metrics.list(config.limits);
    this.#limits = this.#createRateLimits();
    this.#decisions = new Decisions({
      config,
      limits: this.#limits,
      clock,
      log,
      greylist: new Greylist(this.#calls.waiting, config, exemptions),
    });
    this.#listener = new PolicyListener({
      listen: config.listen,
      clock,
      log,
      trusted: () => this.#deps.config.trusted,
      accept: () => {
        const reservations = new Reservations(this.#limits);
        return {
          answer: (request) => this.#answer(request, reservations),
          end: () => reservations.close(config.commandTimeoutMs),
        };
      },
    });
    this.#sealed = this.#openSealed(config);
    this.#settings = this.#followSettings();
    this.#cluster = this.#openCluster(configStatus);
    addConfigMetrics(this.#metrics.registry, configStatus);
  }

  /** 0 for a Unix socket. */
  get port(): number {
    return this.#listener.port;
  }

  get httpPort(): number {
    return this.#http?.port ?? 0;
  }

  /** Rejects with E_LISTEN. If the store is down, the server starts and waits for it. */
  async start(): Promise<void> {
    const { config, log } = this.#deps;
    try {
      this.#http = await this.#listenHttp();
      await this.#calls.isAvailable(config.commandTimeoutMs);
      await Promise.all([this.#limits.loadOverrides(), this.#pollSettings()]);
      await this.#listener.listen();
      this.#isListening = true;
    } catch (error) {
      await this.#close();
      throw error;
    }
    const joined = this.#cluster.join();
    if (this.#calls.isReady) await joined;
    if (this.#deps.config.limits.length === 0 && config.greylistMs === 0) {
      log.warn('No rate limits or greylisting are set; allowing all mail (limits, smtp.greylist)');
    }
    if (config.dryRun) log.warn('Dry run: nothing is refused (policy.dry_run)');
    const at = typeof config.listen === 'string' ? config.listen : this.port;
    log.info('Ready', { node: config.nodeId, policy: at, http: this.httpPort });
  }

  /** Returns the changes that need a restart. Throws ConfigError before changing anything. */
  reload(next: PolicyConfig): readonly string[] {
    const { log } = this.#deps;
    const reload = planStoreReload(policySettings, this.#settings.own, next);
    const exemptions = readExemptions(reload.config, log);
    reload.updateCredentials(this.#calls.store, readStoreFiles(reload.config));
    const config = this.#settings.reload(reload.config);
    this.#sealed = this.#openSealed(config);
    this.#useLimits(config);
    this.#decisions.use({
      config,
      greylist: new Greylist(this.#calls.waiting, config, exemptions),
    });
    logReload(log, reload);
    return reload.kept;
  }

  #useLimits(config: PolicyConfig): void {
    this.#deps = { ...this.#deps, config };
    this.#metrics.list(config.limits);
    this.#limits.use(config.limits);
  }

  #openSealed({ listSecrets, namespace }: PolicyConfig): SealedStore | null {
    if (listSecrets.length === 0) return null;
    return new SealedStore(this.#calls.waiting, namespace, new Sealer(listSecrets));
  }

  /** A policy server fails open, so its own limits apply until it has the shared ones. */
  #followSettings(): SettingsFollower<PolicySettings> {
    const cache = new CachedSettings();
    return new SettingsFollower(this.#deps.config, {
      rows: policySettings,
      store: this.#calls.waiting,
      load: async () => {
        const sealed = this.#sealed;
        if (sealed === null) return null;
        await cache.refresh(sealed, await sealed.state());
        return cache;
      },
      merge: withSharedLimits,
      use: (config) => this.#useLimits(config),
      onChange: () => void this.#cluster.announce('active'),
      log: this.#deps.log,
    });
  }

  async #pollSettings(): Promise<void> {
    if (this.#sealed !== null) await this.#settings.poll();
  }

  /** Answers pending requests before closing. */
  async stop(): Promise<void> {
    const { log } = this.#deps;
    this.#isStopping = true;
    log.info('Stopping');
    await this.#listener.stop();
    const left = this.#cluster.leave().catch((error: unknown) => {
      log.debug('Failed to deregister; the lease will expire', { reason: reasonOf(error) });
    });
    if (this.#calls.isReady) await left;
    await this.#close();
    log.info('Stopped');
  }

  async #close(): Promise<void> {
    this.#limits.stop();
    await this.#http?.close();
    await this.#calls.close();
  }

  async #answer(request: PolicyRequest, reservations: Reservations): Promise<string> {
    const { clock } = this.#deps;
    const startedAt = clock.monotonic();
    const decision = await this.#decisions.decide(request, reservations);
    this.#metrics.answered(decision, clock.monotonic() - startedAt);
    return decision.action;
  }

  #createRateLimits(): RateLimits {
    const { config, clock, log } = this.#deps;
    return new RateLimits({
      limits: config.limits,
      calls: this.#calls,
      clock,
      log: log.child('limits'),
      overrides: new OverrideCache(
        new OverrideStore(this.#calls.advisory, config.namespace),
        clock,
        log.child('limits'),
        () => void this.#pollSettings(),
      ),
      namespace: config.namespace,
      ratePrefix: config.ratePrefix,
      prefix: () => limitPrefix(config.ratePrefix, this.#calls.store),
      owner: `${config.nodeId}.${systemEntropy.bytes(6).toString('hex')}`,
      nodeCount: () => this.#cluster.view.nodes.filter(({ isRunning }) => isRunning).length,
      onReached: (limit) => {
        this.#metrics.rateLimitHits.inc({ limit });
        (this.#deps.config.dryRun ? this.#dryRunRefusals : this.#refusals).add(limit);
      },
      onLocalFallback: () => this.#metrics.localFallback.inc(),
      reached: rateLimitReply,
      logsRefusals: false,
    });
  }

  #openCluster(configStatus: () => ConfigStatus): Cluster {
    const { config, clock, log } = this.#deps;
    const startedAt = clock.now();
    return new Cluster(this.#calls.store, config.nodeId, {
      prefix: policyPrefix(config.namespace),
      heartbeatMs: HEARTBEAT_MS,
      clock,
      failureMs: HEARTBEAT_TIMEOUT_MS,
      facts: () => ({
        started_at: startedAt,
        at: clock.now(),
        http_port: this.httpPort,
        refused: this.#refusals.counts,
        would_refuse: this.#dryRunRefusals.counts,
        limits: this.#deps.config.limits,
        greylists: this.#deps.config.greylistMs > 0,
        rate_limit_prefix: config.ratePrefix,
        lists: { secrets: this.#sealed?.sealer.ids ?? [] },
        shared_settings: this.#settings.facts,
        problems: [this.#limits.problem].filter(Boolean),
        stale_store_hosts: this.#calls.store.staleHosts,
        ...configStatusFields(configStatus()),
      }),
      onError: (error) => {
        const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
        log[level]('Heartbeat failed', { reason: reasonOf(error) });
      },
    });
  }

  #listenHttp(): Promise<HttpListener> {
    const { config, log } = this.#deps;
    const handler = readOnlyHandler([
      ...healthRoutes(MAIL_PROBES, () => this.#notReadyReasons()),
      metricsRoute(this.#metrics.registry),
    ]);
    return listenStatus(config, log, handler);
  }

  #notReadyReasons(): string[] {
    if (this.#isStopping) return ['the policy server is stopping'];
    if (!this.#isListening) return ['the policy server is starting'];
    return this.#calls.isReady ? [] : ['the store is not connected'];
  }
}

/** Reads the whitelist files, and logs the warnings about them and about smtp.allow. */
function readExemptions(config: PolicyConfig, log: Logger): GreylistExemptions {
  const exemptions = new GreylistExemptions(config);
  for (const what of [...allowlistWarnings(config.allow), ...exemptions.warnings]) {
    log.warn('Needs attention', { what });
  }
  return exemptions;
}
