// One run of a node, from start-up to shutdown. It starts the Raft member, then the client server.
// Shutdown loses no accepted write: it transfers leadership, drains accepted work, disconnects
// clients and closes the files. A final snapshot, which leaves a plain Redis directory, can be slow
// and is taken only on request. node.ts handles restarts.

import { CREDENTIALS_VARIABLE } from '../../base/addresses/backup-location.js';
import { CONDITION } from '../../base/protocol/conditions.js';
import type { ConfigStatus } from '../../base/reports/config-status.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { Audit } from '../../gateway/audit.js';
import type { LogOutput } from '../../observe/logger.js';
import type { HttpListener } from '../../platform/http/http.js';
import { listenOrExplain } from '../../platform/network/listen.js';
import type { Connection, Listener, Net } from '../../platform/network/net.js';
import { environment } from '../../platform/process.js';
import type { Timer } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { Rng } from '../../store/base/rng.js';
import { sha1Hex } from '../../store/base/sha1.js';
import type { NodeDiscovery } from '../../store/discovery/node-discovery.js';
import { identityOf } from '../../store/discovery/proven-identity.js';
import type { MemberComponents } from '../../store/member/assemble.js';
import { loadSealingKey } from '../../store/member/boot/sealing-key.js';
import { electionTicksOf, type ReplicationLimits } from '../../store/member/boot/start-core.js';
import { GroupMember, type RestartRequest } from '../../store/member/group-member.js';
import { loadingGroup } from '../../store/member/loading-group.js';
import { listenMetrics, Metrics } from '../../store/metrics/metrics.js';
import { DEFLATE } from '../../store/peer/block-codec.js';
import type { MemberProfile } from '../../store/peer/handshake.js';
import { tlsConnector } from '../../store/platform/connections/tls-connector.js';
import { listenUnix } from '../../store/platform/connections/unix-listener.js';
import type { Platform } from '../../store/platform/platform.js';
import { waitUntil } from '../../store/platform/wait-until.js';
import { estimateCapacity } from '../../store/replica/capacity.js';
import type { Group } from '../../store/replica/group.js';
import type { ReloadBackoff } from '../../store/replica/reload-backoff.js';
import { buildUsers, ConfiguredUsers } from '../../store/server/acl/configured-users.js';
import { KnownUsers } from '../../store/server/acl/known-users.js';
import { followUsers } from '../../store/server/acl/user-connections.js';
import type { ScheduledBackups } from '../../store/server/backups/scheduled-backups.js';
import { allCommands } from '../../store/server/commands/registry.js';
import { ClientTls } from '../../store/server/configuration/client-tls.js';
import {
  ConfiguredSettings,
  isAlone,
  isRevoked,
} from '../../store/server/configuration/configured-settings.js';
import { ConnectionHold } from '../../store/server/configuration/connection-hold.js';
import { followSharedSettings } from '../../store/server/configuration/shared-settings.js';
import { limitStaleness } from '../../store/server/connection/dispatch/local-reads.js';
import type { ClientFeatures } from '../../store/server/connection/features.js';
import { listenOnAll } from '../../store/server/connection/io/listener.js';
import { MovedConnection } from '../../store/server/connection/io/moved-connection.js';
import { Dismissal } from '../../store/server/connection/lifecycle/dismissal.js';
import { drainClients } from '../../store/server/connection/lifecycle/quiesce.js';
import { PopSettler } from '../../store/server/connection/pops/pop-settler.js';
import { RespServer, type RespServerOptions } from '../../store/server/connection/resp-server.js';
import { MemoryPolicy } from '../../store/server/eviction/memory-policy.js';
import { MemoryWarnings } from '../../store/server/eviction/memory-warnings.js';
import { SHUTDOWN_GATE } from '../../store/server/gates.js';
import { KeyAdoption } from '../../store/server/key-adoption.js';
import { Instruments } from '../../store/server/monitoring/instruments.js';
import { FailoverNotifications } from '../../store/server/pubsub/failover-notifications.js';
import { MaintenanceNotifications } from '../../store/server/pubsub/maintenance-notifications.js';
import { followReplicas } from '../../store/server/replication/min-replicas.js';
import { observeScriptCalls } from '../../store/server/script-stats.js';
import { Settings } from '../../store/server/settings/settings.js';
import { Shards } from '../../store/server/sharding/shards.js';
import { type AtlasValues, atlasSettings } from '../../store/settings/atlas-settings.js';
import { checkElectionTimeout } from '../../store/settings/check.js';
import { hasPlainPort, httpUrlOf, tlsFilesOf, usesTls } from '../../store/settings/client-ports.js';
import type { Config } from '../../store/settings/load.js';
import type { Reload, ReloadContext, ReloadReport } from '../../store/settings/reload.js';
import { placementProfile } from '../../store/supervision/membership/declared-placement.js';
import { offerProfile } from '../../store/supervision/membership/level-offer.js';

export interface LifecycleOptions {
  readonly config: Config;
  readonly version: string;
  readonly logger: LogOutput;
  readonly fatal: (error: unknown) => never;
  readonly platform: Platform;
  readonly limits: ReplicationLimits;
  /** The highest feature level this program supports. */
  readonly level: number;
  readonly shutdown: (save: boolean) => void;
  readonly restart: (order: RestartRequest) => void;
  readonly reloadBackoff: ReloadBackoff;
  /** Reloads the configuration. Throws ConfigError. */
  readonly reload: () => ReloadReport;
  readonly configStatus: () => ConfigStatus;
  readonly onCertificateFailure: (error: unknown) => void;
}

/** Interval of the server's periodic tasks. */
const TICK_MS = 500;
/** How long shutdown waits for clients to read their last replies. */
const LINGER_MS_MAX = 500;
/** How long start() waits for a single node to become ready. */
const READY_WAIT_MS_MAX = 2000;
/** Interval of the readiness check during start-up. */
const READY_POLL_MS = 20;

function profileOf({ config, platform, version: program }: LifecycleOptions): MemberProfile {
  const tlsPort = config.tlsPort === 0 ? '' : String(config.tlsPort);
  const capacity = String(estimateCapacity(config, platform.process));
  const compression = config.raftCompression ? DEFLATE : '';
  return {
    httpUrl: httpUrlOf(config),
    program,
    tlsPort,
    capacity,
    compression,
    runId: platform.entropy.uuid(),
    ...placementProfile(config),
    ...offerProfile(config.maxFeatureLevel),
  };
}

export class NodeLifecycle {
  /** Null until the Raft group has started. */
  audit: Audit | null = null;
  readonly #options: LifecycleOptions;
  readonly #member: GroupMember;
  /** Shared with the member, and updated in place when the placement or the level cap changes. */
  readonly #profile: MemberProfile;
  /** True if only a redis.conf turns protected mode off. */
  #keepsRaftPortProtected: boolean;
  readonly #connectionHold: ConnectionHold;
  readonly #configuredUsers: ConfiguredUsers;
  readonly #configuredSettings: ConfiguredSettings;
  #server: RespServer | null = null;
  /** Holds the clients that connect while the data is loading; null afterwards. */
  #loadingServer: RespServer | null = null;
  readonly #listeners: Listener[] = [];
  #tls: ClientTls | null = null;
  #gateway: HttpListener | null = null;
  #metricsListener: HttpListener | null = null;
  #metrics: Metrics | null = null;
  #memoryPolicy: MemoryPolicy | null = null;
  #features: ClientFeatures | null = null;
  #popSettler: PopSettler | null = null;
  #failoverNotifications: FailoverNotifications | null = null;
  #maintenance: MaintenanceNotifications | null = null;
  #dismissal: Dismissal | null = null;
  #shards: Shards | null = null;
  #tickTimer: Timer | null = null;
  #backups: ScheduledBackups | null = null;
  #discovery: NodeDiscovery | null = null;
  #stopping = false;

  constructor(options: LifecycleOptions) {
    this.#options = options;
    this.#keepsRaftPortProtected = options.config.origins.protectedMode.isCopied === true;
    const { config, logger } = options;
    const { disk, clock } = options.platform;
    const hold = new ConnectionHold(clock);
    this.#connectionHold = hold;
    const directory = config.raftDataDir;
    this.#configuredUsers = new ConfiguredUsers(config.users, { disk, hold, directory, logger });
    const actor = { user: '(configuration)', from: config.configFile };
    this.#configuredSettings = new ConfiguredSettings(config, {
      disk,
      hold,
      logger,
      audit: (action) => this.audit!.note({ ...actor, action, result: 'OK' }),
    });
    this.#profile = profileOf(options);
    this.#member = new GroupMember({
      ...options,
      commands: allCommands,
      profile: this.#profile,
      checkPorts: () => this.#checkGatewayPort(),
      onTurnStart: () => {
        this.#server?.beginGroupTurn();
        this.#features?.blocked.serveEarly();
      },
      onTurnEnd: () => {
        this.#memoryPolicy?.check();
        this.#features?.blocked.serve();
        this.#server?.topology.endTurn();
        this.#dismissal?.endTurn();
        this.#server?.endGroupTurn();
        this.#popSettler?.endTurn();
        this.#features?.unsentPops.endTurn();
      },
      onGap: () => this.#server?.noteGap(),
      isProtectedMode: () => this.values.protectedMode || this.#keepsRaftPortProtected,
      acceptedConnections: () => this.#server?.stats.connectionsReceived ?? 0,
      onReturn: (absentMs) => {
        this.#server?.noteReturn(absentMs);
        this.#features?.blocked.cancelOverdue();
      },
    });
  }

  /** For tests and the simulator. Null until the Raft group has started. */
  get components(): MemberComponents | null {
    return this.#member.components;
  }

  /**
   * Resolves when clients can connect. Rejects with an OperationalError if the operator must act.
   */
  async start(): Promise<void> {
    const { config, logger } = this.#options;
    if (config.metricsEnabled) await this.#openMetrics();
    await this.#openLoadingServer();
    if (config.discoveryMdns) await this.#startDiscovery();
    const group = await this.#startMember();
    if (group === null) return;
    const server = this.#createFullServer(group);
    this.#server = server;
    this.audit = new Audit(server, logger.child('http'), config.gatewayListen !== null);
    server.readiness.loading = true;
    await this.#startSettingsSync(server);
    if (this.#stopping) return;
    this.#tls?.follow(server);
    const { gatewayListen } = config;
    if (gatewayListen !== null) await this.#openGateway(server, gatewayListen);
    server.takeOver(this.#loadingServer!);
    this.#loadingServer = null;
    if (config.backupTo !== '') await this.#scheduleBackups(server, config.backupTo);
    if (config.metricsEnabled) this.#metrics = new Metrics(server).withProcessMetrics();
    const address = this.#listeners.map(formatEndpoint).join(' ');
    logger.info('Listening', { address });
    void this.#waitUntilReady(server).then((done) => {
      if (done) logger.info('Ready to accept connections', { address });
    });
    // On a single node, callers expect the settings to be in effect when start() resolves.
    const isDone = (): boolean => !server.readiness.loading;
    if (isAlone(server)) await waitUntil(server.clock, READY_WAIT_MS_MAX, isDone);
  }

  /** Resolves with true once clients are served, or false if the node stops first. */
  async #waitUntilReady(server: RespServer): Promise<boolean> {
    const { readiness, clock } = server;
    while (!this.#stopping) {
      if (this.#configuredSettings.isReady(server) && (await readiness.tryLoaded())) {
        const { supervisor, replica } = this.components!;
        const { health } = supervisor;
        health.declare(CONDITION.loading, false);
        health.publish();
        replica.schedule();
        return true;
      }
      await pause(clock, READY_POLL_MS);
    }
    return false;
  }

  /** Binds the gateway port briefly, to report a conflict early. */
  async #checkGatewayPort(): Promise<void> {
    const { config, platform } = this.#options;
    const { gatewayListen: at } = config;
    if (at === null || at.port === 0) return;
    const listener = await listenOrExplain(at, '-gateway-listen', (each) =>
      platform.net.listen(each, (connection) => connection.destroy()),
    );
    await listener.close();
  }

  /** Opens the client ports before the data is loaded. */
  async #openLoadingServer(): Promise<void> {
    const { config, platform, logger } = this.#options;
    const { clock, disk, net } = platform;
    const group = loadingGroup(config.raftNodeId, allCommands, clock);
    const loadingServer = new RespServer(this.#serverOptions(group, ''));
    loadingServer.readiness.loading = true;
    loadingServer.readiness.opening = true;
    loadingServer.readiness.waitsForSpace = () => this.#member.spaceWait.isWaiting;
    await new KnownUsers(disk, config.raftDataDir, logger, loadingServer).recall();
    await this.#configuredUsers.open();
    await this.#configuredSettings.open();
    this.#configuredUsers.guard(loadingServer);
    this.#loadingServer = loadingServer;
    const accept = (connection: Connection): void => {
      if (this.#loadingServer === null) this.#server!.accept(connection);
      else this.#loadingServer.accept(new MovedConnection(connection));
    };
    const settingsNow = (): Settings => (this.#server ?? loadingServer).settings;
    const acceptor = {
      accept: (connection: Connection) =>
        this.#connectionHold.admit(connection, () => accept(connection)),
      get settings() {
        return settingsNow();
      },
    };
    const { listen: at, sentinelPort, tlsPort } = config;
    if (usesTls(config)) this.#tls = new ClientTls(loadingServer, logger.child('tls'));
    if (hasPlainPort(config)) await this.#listenOnPort(net, at.port, '-listen', acceptor);
    if (sentinelPort !== 0) await this.#listenOnPort(net, sentinelPort, '-sentinel-port', acceptor);
    if (tlsPort !== 0) await this.#listenOnPort(this.#tls!, tlsPort, '-tls-port', acceptor);
    if (config.unixSocket !== '') {
      const mode = Number.parseInt(String(config.unixSocketPerm), 8);
      this.#listeners.push(await listenUnix(config.unixSocket, mode, acceptor.accept));
    }
  }

  async #startDiscovery(): Promise<void> {
    const { config, logger, platform } = this.#options;
    const { NodeDiscovery } = await import('../../store/discovery/node-discovery.js');
    if (this.#stopping) return;
    this.#discovery = new NodeDiscovery({
      config,
      settings: () => (this.#server ?? this.#loadingServer!).settings.values,
      member: this.#member,
      clock: platform.clock,
      logger: logger.child('discovery'),
    });
  }

  async #startMember(): Promise<Group | null> {
    try {
      return await this.#member.start();
    } catch (error) {
      this.#loadingServer?.close();
      await Promise.all([this.#closeListeners(), this.#metricsListener?.close()]);
      throw error;
    }
  }

  async #listenOnPort(
    net: Pick<Net, 'listen'>,
    port: number,
    use: string,
    server: Pick<RespServer, 'settings' | 'accept'>,
  ): Promise<void> {
    this.#listeners.push(...(await listenOnAll(net, server, this.#options.config, { port, use })));
  }

  async #openGateway(server: RespServer, at: { host: string; port: number }): Promise<void> {
    const { config, logger, platform, reload } = this.#options;
    // Load the gateway lazily, to save start-up time and memory.
    const { openHttpApi } = await import('./http-api.js');
    const options = {
      server,
      signer: this.#member.components!.net,
      entropy: platform.entropy,
      logger: logger.child('http'),
      tls: this.#tls,
      grpcAddr: config.grpcAddr,
      audit: this.audit!,
      reload,
    };
    this.#gateway = await listenOrExplain(at, '-gateway-listen', (each) =>
      openHttpApi(each, options),
    );
    logger.info('HTTP API', {
      address: formatEndpoint({ host: at.host, port: this.#gateway.port }),
    });
  }

  async #scheduleBackups(server: RespServer, to: string): Promise<void> {
    const { config, logger, platform } = this.#options;
    // Load the backup code lazily, to save start-up time and memory.
    const [{ ScheduledBackups }, { openTarget }] = await Promise.all([
      import('../../store/server/backups/scheduled-backups.js'),
      import('../../store/backup/open-target.js'),
    ]);
    const variable = (name: string) =>
      name === CREDENTIALS_VARIABLE ? config.backupCredentials : environment(name);
    this.#backups = new ScheduledBackups({
      server,
      entropy: platform.entropy,
      logger: logger.child('backup'),
      openTarget: () => openTarget(to, platform.disk, variable),
      intervalMs: config.backupInterval,
      keep: config.backupKeep,
      recipients: config.backupRecipients,
      allowsClearText: config.backupClearText,
      logIntervalMs: config.backupLogInterval,
    });
    server.backups = this.#backups.status;
  }

  /** Resolves when all connections are gone. */
  async #closeListeners(): Promise<void> {
    this.#connectionHold.close();
    this.#discovery?.stop();
    const all = [...this.#listeners, ...(this.#gateway === null ? [] : [this.#gateway])];
    await Promise.all(all.map((listener) => listener.close()));
  }

  /** A node that is still loading knows no members. */
  get reloadContext(): ReloadContext {
    const group = this.#server?.group;
    return {
      members: group?.membership().members.map(({ id }) => id) ?? [],
      isRevoked: (password) => this.#server !== null && isRevoked(this.#server, password),
    };
  }

  /** Throws a ConfigError, without changing anything, if a value is invalid. */
  reload(reload: Reload): void {
    const { config } = reload;
    buildUsers(config.users, allCommands);
    this.#server?.settings.reload(config, reload.changed);
    this.#loadingServer?.settings.reload(config, reload.changed);
    this.#configuredUsers.reload(config.users);
    this.#configuredSettings.reload(config);
    if (this.#server !== null && this.#tickTimer !== null)
      this.#configuredSettings.poll(this.#server);
    this.#keepsRaftPortProtected = config.origins.protectedMode.isCopied === true;
    this.reloadCertificates(config);
  }

  reloadCertificates(config: Config): void {
    const { logger, onCertificateFailure } = this.#options;
    const clientPortError = this.#tls?.reload() ?? null;
    this.#member.reload(config).then(
      () => {
        if (clientPortError !== null) onCertificateFailure(clientPortError);
      },
      (error: unknown) => {
        logger.error('Member key reload failed', { error: String(error) });
        onCertificateFailure(error);
      },
    );
  }

  /** The settings in effect, including changes by CONFIG SET. */
  get values(): AtlasValues {
    return (this.#server ?? this.#loadingServer)?.settings.values ?? this.#options.config;
  }

  #configStatus(): ConfigStatus {
    const status = this.#options.configStatus();
    const server = this.#server;
    if (server === null || server.readiness.loading) return status;
    const users = this.#configuredUsers.overridden(server);
    return { ...status, overridden: [...this.#configuredSettings.overridden(server), ...users] };
  }

  /** Resolves when the process may exit. `save`: take a final snapshot. */
  async stop(save: boolean): Promise<void> {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#shards?.stop();
    // Keep the ports open during the transfer: clients are still told that this node is the master.
    await this.#member.giveUpLeadership(this.values.raftElectionTimeout);
    await this.#features?.handover.released();
    const { clusterEnabled } = this.#options.config;
    // Cluster clients reconnect to be redirected, so notify them before the ports close.
    if (clusterEnabled) await this.#maintenance?.moveClients();
    this.#server?.gates.close(SHUTDOWN_GATE);
    await Promise.all([this.#server?.balancers.leave(), this.#member.awaitAcceptedWrites()]);
    const isBehindBalancer = this.#server?.balancers.hasDiverted === true;
    let clientsGone = false;
    const closePorts = (): void => {
      void this.#closeListeners().then(() => {
        clientsGone = true;
      });
    };
    // Without a load balancer, only a closed port makes the disconnected clients go elsewhere.
    if (!isBehindBalancer) closePorts();
    if (!clusterEnabled) await this.#maintenance?.moveClients();
    await Promise.all([this.#drain(), this.#backups?.stop()]);
    await this.#features?.unsentPops.finish();
    await this.#popSettler?.finish();
    if (isBehindBalancer) closePorts();
    this.#loadingServer?.close();
    this.#server?.close();
    await this.#member.stop(save);
    await waitUntil(this.#options.platform.clock, LINGER_MS_MAX, () => clientsGone);
    await this.#close();
    this.#options.logger.info('Stopped');
  }

  async #drain(): Promise<void> {
    const { clock } = this.#options.platform;
    const startedAt = clock.monotonic();
    if (this.#server !== null) await drainClients(this.#server);
    await this.#member.drain(clock.monotonic() - startedAt);
  }

  /** Stops immediately and prepares the directories for the restart, as `order` specifies. */
  async abandon(order: RestartRequest): Promise<void> {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#shards?.stop();
    const listenerClosed = this.#closeListeners();
    this.#member.abandon();
    this.#loadingServer?.close();
    this.#server?.close();
    await Promise.all([listenerClosed, this.#backups?.stop()]);
    await this.#member.setAside(order);
    await this.#close();
  }

  async #close(): Promise<void> {
    this.#tickTimer?.cancel();
    this.#popSettler?.stop();
    this.#features?.unsentPops.stop();
    await this.#metricsListener?.close();
    await this.#member.close();
  }

  /** Runs before the data is loaded, so that liveness probes pass during a long load. */
  async #openMetrics(): Promise<void> {
    const { config, logger } = this.#options;
    const options = { metrics: () => this.#metrics, logger: logger.child('metrics') };
    this.#metricsListener = await listenOrExplain(config.metricsPort, '-metrics-port', (at) =>
      listenMetrics({ ...at, ...options }),
    );
  }

  #serverOptions(group: Group, replicationId: string): RespServerOptions {
    const { config, platform, version, logger, shutdown } = this.#options;
    const { clock, entropy, process } = platform;
    const { configFile } = config;
    const runId = entropy.bytes(20).toString('hex');
    const settings = new Settings(config);
    settings.onChange(({ maxFeatureLevel }, changed) => {
      if (!changed.includes(atlasSettings.maxFeatureLevel)) return;
      Object.assign(this.#profile, offerProfile(maxFeatureLevel));
    });
    const identity = { version, runId, replicationId, configFile };
    const instruments = new Instruments(settings, process, identity);
    instruments.configStatus = () => this.#configStatus();
    instruments.discoveryIdentity = () => identityOf(this.#member, config);
    return {
      clock,
      group,
      settings,
      commands: allCommands,
      seed: entropy.seed48(),
      instruments,
      shutdown: ({ save }) => shutdown(save),
      warn: (message) => logger.child('server').warn(message),
      onClientTurn: () => this.#memoryPolicy?.checkGarbage(),
      onGateLifted: () => this.components?.replica.schedule(),
    };
  }

  #createFullServer(group: Group): RespServer {
    const { config, platform, logger } = this.#options;
    const { entropy } = platform;
    const components = this.#member.components!;
    const { known, store, leaderWatch, replica, core } = components;
    const options = this.#serverOptions(group, sha1Hex(known.map(({ id }) => id).join(',')));
    const evictionRng = new Rng(entropy.seed48());
    const server = new RespServer({
      ...options,
      features: {
        absence: components.writes.absence,
        awaitWrites: (ms) => this.#member.awaitAcceptedWrites(ms),
        fairnessSeed: entropy.seed48(),
      },
      onAction: (...action) => this.audit?.noteCommand(...action),
    });
    const { settings } = server;
    this.#features = server.features!;
    const memoryPolicy = new MemoryPolicy(server, evictionRng);
    this.#memoryPolicy = memoryPolicy;
    const hasFailed = (origin: string): boolean => components.supervisor.hasOriginFailed(origin);
    this.#popSettler = new PopSettler({ server, writes: components.writes, hasFailed });
    followUsers(server);
    limitStaleness(server, this.#member.components!.staleness);
    this.#configuredUsers.guard(server);
    observeScriptCalls(server, server.executor.scriptActions);
    followReplicas(server);
    this.#failoverNotifications = new FailoverNotifications(server);
    this.#dismissal = new Dismissal(server, this.#features.blocked);
    components.supervisor.leadership.clientHold = this.#features.handover;
    this.#maintenance = MaintenanceNotifications.of(server);
    this.#shards = new Shards({
      server,
      entropy,
      logger: logger.child('groups'),
      tls: config.tlsPort !== 0,
      net: config.tlsPort !== 0 ? tlsConnector(() => tlsFilesOf(settings.values)) : platform.net,
      pskTls: platform.pskTls,
      loadKey: () => loadSealingKey(config.raftDataDir, platform),
    });
    settings.onCheck(checkElectionTimeout);
    settings.onChange(({ aofFsync, writeTimeout, logLevel, raftElectionTimeout }, changed) => {
      store.fsync = aofFsync;
      if (changed.includes(atlasSettings.raftElectionTimeout)) {
        core.electionTicks = electionTicksOf({ ...config, raftElectionTimeout });
      }
      leaderWatch.requestTimeoutMs = writeTimeout;
      Object.assign(this.#profile, placementProfile(settings.values));
      logger.setLevel(logLevel);
      memoryPolicy.reload();
      replica.schedule();
    });
    return server;
  }

  async #startSettingsSync(server: RespServer): Promise<void> {
    const { config, logger, platform } = this.#options;
    const users = new KnownUsers(platform.disk, config.raftDataDir, logger, server);
    await users.recall();
    followSharedSettings(server, () => {
      users.follow();
      this.#configuredSettings.poll(server);
    });
    const memoryWarnings = new MemoryWarnings(server, logger.child('memory'));
    const keyAdoption = new KeyAdoption(server, logger.child('memory'));
    const tick = (): void => {
      keyAdoption.poll();
      this.#memoryPolicy!.tick();
      memoryWarnings.tick();
      this.#features!.blocked.tick();
      this.#popSettler!.tick();
      this.#features!.unsentPops.returns.retryRefused();
      this.#failoverNotifications!.poll();
      this.#configuredSettings.poll(server);
      this.#configuredUsers.poll(server);
    };
    tick();
    this.#tickTimer = server.clock.every(TICK_MS, tick, 'shared');
  }
}
