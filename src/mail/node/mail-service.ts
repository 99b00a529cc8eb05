// Assembles the services behind an SMTP listener: limits, relay rules, sessions, the queue and
// delivery. Their state is shared with other nodes through the store.

import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { Store, StoreTls } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import { randomFraction } from '../../platform/crypto/entropy.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { RelayPolicy } from '../access/relay-policy.js';
import type { RecipientAliases } from '../address/aliases.js';
import type { SenderRewriter } from '../address/sender-rewriting.js';
import { localDomainsOf } from '../address/table-lookup.js';
import { Dane } from '../deliver/dns/dane.js';
import { MtaSts } from '../deliver/dns/mta-sts.js';
import { MxLookup } from '../deliver/dns/mx-lookup.js';
import { PublishedTls } from '../deliver/dns/published-tls.js';
import { ResolverHealth } from '../deliver/dns/resolver-health.js';
import { SecureDns } from '../deliver/dns/secure-dns.js';
import { SMTP_PORT } from '../deliver/routing/next-hop-name.js';
import { OAuthTokens } from '../deliver/routing/oauth.js';
import { RefreshTokenStore } from '../deliver/routing/refresh-tokens.js';
import { Routing } from '../deliver/routing/routing.js';
import { NextHops } from '../deliver/smtp/next-hop.js';
import { type PhaseTimeouts, phaseTimeouts } from '../deliver/smtp/phase-limits.js';
import { DeliveryWorker } from '../deliver/worker.js';
import { Dnsbls } from '../filter/dnsbl.js';
import { Rspamd } from '../filter/rspamd.js';
import { limitPrefix, mailKeys, nodeDeclarations } from '../keys.js';
import { Greylist } from '../limits/greylist.js';
import type { GreylistExemptions } from '../limits/greylist-exemptions.js';
import { RateLimits } from '../limits/limits.js';
import { OverrideCache } from '../limits/override-cache.js';
import { OverrideStore } from '../limits/override-store.js';
import { RecentRefusals } from '../limits/recent-refusals.js';
import { sourceId } from '../lists/sending-profile.js';
import { SharedLists } from '../lists/shared-lists.js';
import type { DkimKey } from '../message/dkim.js';
import { externalAddresses, type MailPlatform } from '../platform/mail-platform.js';
import { readBacklog } from '../queue/backlog.js';
import { QueueCapacity } from '../queue/capacity.js';
import { GROUP_PREFIX } from '../queue/destination-status.js';
import { KeptMail } from '../queue/kept-mail.js';
import { LegacyMigration } from '../queue/legacy-migration.js';
import { MailQueue, type MessageFacts } from '../queue/queue.js';
import { Removals } from '../queue/removals.js';
import { cancelBounces } from '../queue/waiting-bounces.js';
import { QueueLayout } from '../queue-layout.js';
import { ClientAdmission } from '../receive/admission.js';
import { ClientNames } from '../receive/client-names.js';
import { HiddenProxies } from '../receive/hidden-proxies.js';
import { Reception, type ReceptionOptions } from '../receive/reception.js';
import { SessionRegistry } from '../receive/sessions.js';
import { KnownRecipients } from '../recipients/known-recipients.js';
import { type FileContents, RecipientFile } from '../recipients/recipient-file.js';
import { ASK_MS, probeSenderOf, RecipientVerification } from '../recipients/verification.js';
import { CountedReports } from '../reports/counted-reports.js';
import { PurgeTimes } from '../reports/purge-times.js';
import { REPORT_RESULTS, ReportHandler } from '../reports/report-handler.js';
import { ReturnAddresses } from '../reports/return-addresses.js';
import { ReturnedMail } from '../reports/returned-mail.js';
import { openStore } from '../settings/open-store.js';
import type { MailConfig } from '../settings/settings.js';
import { configWarnings } from '../settings/warnings.js';
import { certificateProblem } from '../status/certificate-expiry.js';
import { logRemoved } from '../telemetry/mail-log.js';
import { addDestinationMetrics, addErasureMetric, SmtpMetrics } from '../telemetry/metrics.js';
import { addBacklogMetrics, addKeptMetrics } from '../telemetry/queue-metrics.js';
import { HistoryService } from './history-service.js';
import { storeRisks } from './store-risks.js';

/** The configuration, and the contents of the files that it names. */
export interface MailFiles {
  readonly config: MailConfig;
  readonly tls: { readonly cert: string; readonly key: string } | null;
  readonly storeTls: StoreTls;
  readonly nextHopCa: string | undefined;
  readonly clientCertificate: { readonly cert: string; readonly key: string } | null;
  readonly rewriter: SenderRewriter;
  readonly aliases: RecipientAliases;
  readonly dkimKeys: readonly DkimKey[];
  readonly recipientFile: FileContents | null;
  readonly greylistExemptions: GreylistExemptions;
}

export interface MailParts extends MailFiles {
  readonly platform: MailPlatform;
  readonly log: Logger;
}

interface ServiceParts extends MailParts {
  readonly clock: Clock;
  readonly random: () => number;
}

export interface NodeContext {
  /** The number of nodes that share the limits, including this one. */
  readonly nodeCount: () => number;
  /** The SMTP host names of all nodes that share the queue. */
  readonly hostnames: () => readonly string[];
  /** 0 until the node is listening. */
  readonly smtpPort: () => number;
  /** Called once per second. */
  readonly pollSettings: () => void;
  /** False while a starting node lacks the shared settings. */
  readonly hasSettings: () => Promise<boolean>;
  readonly poolsSharedAt?: () => number | undefined;
  readonly isPoolRemoved?: (facts: MessageFacts) => boolean;
}

const STORE_CHECK_WAIT_MS = 86_400_000;
const HTTPS_PORT = 443;
const DNS_TIMEOUT_MS = 5_000;
const REMOVAL_POLL_MS = 2_000;

export class MailService {
  #deps: ServiceParts;
  readonly #nodeContext: NodeContext;
  #routing: Routing;
  #tlsPolicies: PublishedTls;
  readonly #destinationOf = (recipient: string, sender = '', pool?: string): string =>
    this.#routing.groupOf(recipient, sender, pool);
  readonly #oauthTokens: OAuthTokens;
  readonly #resolverHealth = new ResolverHealth();
  /** Finds destinations at RCPT while the queue is full. */
  #mxLookup: MxLookup | null = null;
  #latestWorker: DeliveryWorker | null = null;
  #removalTimer: Timer | null = null;
  readonly metrics: SmtpMetrics;
  readonly refusals: RecentRefusals;
  readonly calls: CallPolicy;
  /** The connection. Calls of the mail path go through `calls`. */
  readonly store: Store;
  readonly sessions: SessionRegistry;
  readonly limits: RateLimits;
  readonly lists: SharedLists;
  relay: RelayPolicy;
  #recipients: KnownRecipients;
  #recipientFile: RecipientFile | null = null;
  #clientNames: ClientNames;
  readonly #hiddenProxies: HiddenProxies;
  #admission: ClientAdmission;
  readonly history: HistoryService;
  readonly queue: MailQueue;
  readonly capacity: QueueCapacity;
  readonly reception: Reception;

  constructor(parts: MailParts, nodeContext: NodeContext) {
    const { config, platform, log } = parts;
    const { clock } = platform;
    const random = (): number => randomFraction(platform.entropy);
    this.#deps = { ...parts, clock, random };
    this.#nodeContext = nodeContext;
    this.#routing = new Routing(config);
    this.metrics = new SmtpMetrics(config.nodeId);
    this.refusals = new RecentRefusals(clock);
    this.calls = this.#openStore();
    const { store, waiting, advisory } = this.calls;
    this.store = store;
    const refreshTokens = new RefreshTokenStore(waiting, config.namespace, log.child('delivery'));
    this.#oauthTokens = new OAuthTokens(clock, refreshTokens);
    this.#addQueueMetrics();
    this.sessions = new SessionRegistry({
      calls: this.calls,
      keys: mailKeys(config.namespace),
      clock,
      log: log.child('sessions'),
      ttlMs: config.sessionTtlMs,
    });
    this.lists = new SharedLists(parts, this.calls, platform, log.child('lists'));
    this.limits = this.#createRateLimits();
    this.relay = new RelayPolicy(config);
    this.history = this.#createHistory();
    this.capacity = new QueueCapacity({
      store: advisory,
      namespace: config.namespace,
      maxBytes: () => this.#deps.config.queueMaxBytes,
      withRoom: (write) => this.history.recorder.withRoom(write),
      groupsOf: (recipient, sender) => this.#groupsOf(recipient, sender),
      clock,
      log: log.child('queue'),
    });
    this.queue = new MailQueue(this.calls, config.namespace, {
      ...config,
      commitTimeoutMs: this.calls.commitMsMax,
      destinationOf: this.#destinationOf,
      poolOf: (login, sender) => this.#routing.poolOf(login, sender),
      poolsSharedAt: () => nodeContext.poolsSharedAt?.(),
      history: this.history.recorder,
      onDamage: (id, reason) => {
        if (!id.startsWith(config.namespace)) log.error('Message lost', { id, reason });
        else log.error('Moved unexpected data out of a queue key', { key: id, reason });
      },
    });
    this.#tlsPolicies = this.#createTlsPolicies();
    this.#initLimitMetrics();
    this.#recipients = this.#createRecipientChecks();
    this.#clientNames = new ClientNames(config.nextHopDns, platform);
    this.#hiddenProxies = new HiddenProxies([config.hostname, platform.machineName], clock, log);
    this.#admission = this.#createAdmission();
    this.reception = new Reception(this.#receptionOptions());
    void this.#checkStoreDurability();
    this.#warnOfProblems();
  }

  /** Applies a reloaded configuration, also to open sessions. Running workers keep the old one. */
  use(files: MailFiles): void {
    this.#deps = { ...this.#deps, ...files };
    const { config } = files;
    this.#routing = new Routing(config);
    this.#mxLookup = null;
    this.#resolverHealth.reset();
    this.limits.use(config.limits);
    this.lists.use(files);
    this.#initLimitMetrics();
    this.relay = new RelayPolicy(config);
    this.#tlsPolicies = this.#createTlsPolicies();
    this.#recipients.close();
    this.#recipients = this.#createRecipientChecks();
    this.#clientNames = new ClientNames(config.nextHopDns, this.#deps.platform);
    this.#admission = this.#createAdmission();
    this.history.reload();
    this.reception.options = this.#receptionOptions();
    this.#warnOfProblems();
  }

  /** Like use(), but with the files as they are now, for a change of the shared settings. */
  useConfig(config: MailConfig): void {
    this.use({ ...this.#deps, config, recipientFile: this.#recipientFile?.contents ?? null });
  }

  /** Problems that need an operator, published in the heartbeat for `doctor`. */
  get problems(): readonly string[] {
    const { tls, clock } = this.#deps;
    const certificate = certificateProblem(tls?.cert, clock.now());
    const proxies = this.#hiddenProxies.problems((client) => this.relay.isOwn(client, ''));
    return [
      certificate,
      this.store.loginProblem,
      this.#recipients.problem,
      this.limits.problem,
      ...this.history.problems,
      ...proxies,
      ...this.lists.problems,
      ...this.#resolverHealth.problems,
      ...(this.#latestWorker?.problems ?? []),
    ].filter((each) => each !== '');
  }

  get deliveryFacts(): object {
    return this.#latestWorker?.facts ?? {};
  }

  #createHistory(): HistoryService {
    const { clock, log, random, platform } = this.#deps;
    return new HistoryService({
      store: this.calls.waiting,
      owed: this.calls.owed,
      directory: () => this.lists.webhooks,
      config: () => this.#deps.config,
      metrics: this.metrics,
      clock,
      log: log.child('history'),
      random,
      httpRequest: platform.httpRequest,
      dns: platform.dns,
      onAcknowledged: (events) => {
        const { namespace, nodeId } = this.#deps.config;
        const { queue, history, calls } = this;
        const parts = { queue, history: history.recorder, store: calls.owed, namespace, nodeId };
        return cancelBounces({ ...parts, log: log.child('history') }, events);
      },
    });
  }

  #createReportHandler(): ReportHandler {
    const { config, clock, log } = this.#deps;
    const { reports } = this.metrics;
    if (config.returnDomains.length > 0)
      for (const result of REPORT_RESULTS) reports.inc({ result }, 0);
    return new ReportHandler({
      config,
      history: this.history.recorder,
      tokens: this.lists.reportTokens,
      counted: new CountedReports(this.calls, config.namespace),
      purges: new PurgeTimes(this.calls.waiting, config.namespace),
      suppressions: this.lists.suppressions,
      onReport: (result) => reports.inc({ result }),
      onRecorded: (event) => void this.#latestWorker?.noteReport(event),
      clock,
      log: log.child('reports'),
    });
  }

  #addQueueMetrics(): void {
    const { config, clock } = this.#deps;
    const { advisory } = this.calls;
    const kept = new KeptMail(advisory, config.namespace, clock);
    addDestinationMetrics(this.metrics.registry, advisory, config.namespace);
    addBacklogMetrics(this.metrics.registry, () =>
      readBacklog(advisory, config.namespace).catch(() => null),
    );
    addErasureMetric(this.metrics.registry, () => this.lists.erased.length);
    addKeptMetrics(this.metrics.registry, () => kept.status().catch(() => null));
  }

  #warnOfProblems(): void {
    const { config, greylistExemptions, log } = this.#deps;
    const all = [...this.problems, ...configWarnings(config), ...greylistExemptions.warnings];
    for (const what of all) log.warn('Needs attention', { what });
  }

  openWorker(): DeliveryWorker {
    const { config, clock, log, random, platform } = this.#deps;
    const { returnAddresses } = this.reception.options;
    const worker = new DeliveryWorker({
      ...config,
      source: sourceId(config, externalAddresses(platform.interfaces())),
      interfaces: platform.interfaces,
      queue: this.queue,
      history: this.history.recorder,
      nextHops: this.#createNextHops(phaseTimeouts(config.nextHopTimeoutMs)),
      calls: this.calls,
      dkim: this.lists.dkim,
      orders: this.lists,
      hasOwnWebhook: (login) =>
        config.historyEnabled && typeof this.lists.webhooks?.webhookOf(login) === 'object',
      onVerdicts: (facts, verdicts) => void this.lists.suppressions?.observe(facts, verdicts),
      reportTokens: this.lists.reportTokens,
      bounceFate: (address) => returnAddresses.bounceFate(address),
      routing: this.#routing,
      isPoolRemoved: (facts) => this.#nodeContext.isPoolRemoved?.(facts) === true,
      aliases: this.#deps.aliases,
      clock,
      log: log.child('delivery'),
      random,
      entropy: platform.entropy,
      hashing: platform.hashing,
      onResult: (result, ms, attempt) => this.metrics.delivery(result, ms, attempt),
      onRecovered: () => this.metrics.recovered.inc(),
      takeover: new LegacyMigration({
        ...config,
        store: this.calls.waiting,
        clock,
        log: log.child('queue'),
        destinationOf: this.#destinationOf,
      }),
    });
    this.#latestWorker = worker;
    return worker;
  }

  #createTlsPolicies(): PublishedTls {
    const { config, clock, nextHopCa: ca } = this.#deps;
    const log = this.#deps.log.child('delivery');
    const { nextHopDns: dns, namespace } = config;
    const keyOf = mailKeys(namespace).stsPolicy;
    return new PublishedTls({
      dane: new Dane(new SecureDns(dns, DNS_TIMEOUT_MS)),
      mtaSts: new MtaSts(
        { store: this.calls.waiting, keyOf, dns, ca, port: HTTPS_PORT, clock, log },
        this.#deps.platform,
      ),
      clock,
      log,
    });
  }

  start(): void {
    this.sessions.start();
    this.capacity.start();
    this.history.start();
    this.#removalTimer = this.#deps.clock.every(REMOVAL_POLL_MS, () => void this.#logRemovals());
  }

  /** Leaves the store connection open for the rest of the shutdown. */
  async stop(): Promise<void> {
    this.#removalTimer?.cancel();
    this.queue.close();
    this.capacity.stop();
    this.limits.stop();
    this.lists.stop();
    this.#recipients.close();
    this.sessions.stop();
    await this.history.stop();
  }

  async #logRemovals(): Promise<void> {
    const { config, log } = this.#deps;
    try {
      const ids = await new Removals(this.calls.advisory, config.namespace).take();
      for (const id of ids) logRemoved(log, id);
    } catch (error) {
      log.debug('Failed to fetch deleted message ids for the mail log', {
        reason: reasonOf(error),
      });
    }
  }

  async #checkStoreDurability(): Promise<void> {
    const { log } = this.#deps;
    try {
      if (!(await this.store.waitUntilUp(STORE_CHECK_WAIT_MS))) return;
      const risks = storeRisks(String(await this.store.command('INFO')));
      for (const reason of risks) log.warn('The store may lose queued mail', { reason });
    } catch (error) {
      log.debug("Failed to check the store's durability settings", { reason: reasonOf(error) });
    }
  }

  /** The job groups of a recipient's mail before and after its MX lookup. */
  async #groupsOf(recipient: string, sender: string): Promise<string[]> {
    const { limits } = this.#routing;
    const to = this.#routing.destinationOf(recipient, sender);
    this.#mxLookup ??= this.#createMxLookup(DNS_TIMEOUT_MS);
    const [host = ''] = await this.#mxLookup.namesOf(to);
    return [limits.groupOf(to), GROUP_PREFIX + limits.limitsOf(to, host).name];
  }

  #createMxLookup(timeoutMs: number): MxLookup {
    const { config, random, platform } = this.#deps;
    const options = {
      dns: config.nextHopDns,
      timeoutMs,
      // With a smarthost, next_hop.port is the smarthost's port and does not apply to MX hosts.
      port: config.nextHopHost === null ? config.nextHopPort : SMTP_PORT,
      random,
      ownNames: () => [config.hostname, ...this.#nodeContext.hostnames()],
      ownPort: this.#nodeContext.smtpPort,
      health: this.#resolverHealth,
    };
    return new MxLookup(options, platform);
  }

  #createNextHops(limits: PhaseTimeouts): NextHops {
    const { config, nextHopCa, clientCertificate, log } = this.#deps;
    const servers = this.#createMxLookup(limits.connectMs);
    const settings = {
      verify: config.nextHopVerify,
      ca: nextHopCa,
      clientCertificate,
      tlsFallback: config.nextHopTlsFallback,
      limits,
      name: config.hostname,
    };
    return new NextHops(settings, {
      servers,
      published: this.#tlsPolicies,
      tokens: this.#oauthTokens,
      platform: this.#deps.platform,
      log: log.child('delivery'),
    });
  }

  #createRecipientChecks(): KnownRecipients {
    const { config, recipientFile, clock } = this.#deps;
    const { calls, relay } = this;
    const log = this.#deps.log.child('recipients');
    const { recipientFile: path, namespace, nextHopTimeoutMs } = config;
    const limits = phaseTimeouts(Math.min(nextHopTimeoutMs || ASK_MS, ASK_MS));
    this.#recipientFile = recipientFile && new RecipientFile(path ?? '', recipientFile, clock, log);
    return new KnownRecipients({
      config,
      relay,
      file: this.#recipientFile,
      asked: new RecipientVerification({
        store: calls.advisory,
        namespace,
        clock,
        log,
        sender: probeSenderOf(config.probeSender, config.hostname),
        nextHops: this.#createNextHops(limits),
        destinationOf: (recipient) => this.#routing.destinationOf(recipient),
      }),
    });
  }

  #openStore(): CallPolicy {
    const { nodeId, namespace, ratePrefix } = this.#deps.config;
    const homeKey = new QueueLayout(namespace).key('probe');
    return openStore(this.#deps, {
      clientName: `helios-smtp-${nodeId}`,
      homeKey: () => homeKey,
      declarations: nodeDeclarations(namespace, ratePrefix),
      entropy: this.#deps.platform.entropy,
      createRedis: this.#deps.platform.createRedis,
      whenDown: 'Store lost: mail is refused with 451 until it is up',
      observe: (command, ms, failed) => this.metrics.command(command, ms, failed),
    });
  }

  #createRateLimits(): RateLimits {
    const { config, clock, log } = this.#deps;
    return new RateLimits({
      limits: config.limits,
      calls: this.calls,
      clock,
      log: log.child('limits'),
      overrides: new OverrideCache(
        new OverrideStore(this.calls.advisory, config.namespace),
        clock,
        log.child('limits'),
        () => {
          void this.lists.poll();
          this.#nodeContext.pollSettings();
        },
      ),
      namespace: config.namespace,
      ratePrefix: config.ratePrefix,
      prefix: () => limitPrefix(config.ratePrefix, this.store),
      owner: `${config.nodeId}.${this.#deps.platform.entropy.bytes(6).toString('hex')}`,
      nodeCount: this.#nodeContext.nodeCount,
      onReached: (limit) => {
        this.metrics.rateLimitHits.inc({ limit });
        this.refusals.add(limit);
      },
      onLocalFallback: () => this.metrics.localFallback.inc(),
    });
  }

  /** Exports a zero for each limit, so that its time series exists before the first hit. */
  #initLimitMetrics(): void {
    const { limits } = this.#deps.config;
    for (const { name } of limits) this.metrics.rateLimitHits.inc({ limit: name }, 0);
  }

  #createAdmission(): ClientAdmission {
    const { config, clock, log } = this.#deps;
    const { limits, relay } = this;
    const options = {
      ...config,
      limits,
      relay,
      recipients: this.#recipients,
      clock,
      log: log.child('smtp'),
      dnsLists: new Dnsbls(config, clock, log.child('smtp'), this.#deps.platform.dns),
      greylist: new Greylist(this.calls.waiting, config, this.#deps.greylistExemptions),
      names: this.#clientNames,
      users: this.lists.logins,
      suppressions: this.lists.suppressions,
    };
    return new ClientAdmission(options);
  }

  #receptionOptions(): ReceptionOptions {
    const { config, tls, clock } = this.#deps;
    const { calls, sessions, metrics, queue } = this;
    const log = this.#deps.log.child('smtp');
    const { hostname, maxMessageBytes } = config;
    return {
      config,
      tls,
      calls: {
        isAvailable: async () => (await calls.isAvailable()) && this.#nodeContext.hasSettings(),
      },
      sessions,
      metrics,
      clock,
      log,
      admission: this.#admission,
      capacity: this.capacity,
      history: this.history.recorder,
      reportHandler: this.#createReportHandler(),
      returnedMail: new ReturnedMail({
        history: this.history.recorder,
        kept: new KeptMail(calls.waiting, config.namespace, clock),
        log: this.#deps.log.child('reports'),
      }),
      returnAddresses: new ReturnAddresses(config, this.relay, this.#recipients),
      names: this.#clientNames,
      lists: this.lists,
      hiddenProxies: this.#hiddenProxies,
      aliases: this.#deps.aliases,
      store: calls.waiting,
      limits: this.limits,
      intake: {
        queue,
        clock,
        entropy: this.#deps.platform.entropy,
        log,
        hostname,
        maxMessageBytes,
        idempotencyKeysMax: config.idempotencyKeysMax,
        header: config,
        recordsSubjects: config.historyEnabled && config.historySubjects,
        rewriter: this.#deps.rewriter,
        defaultDomain: localDomainsOf(config).defaultDomain,
        dkim: this.lists.dkim,
        isCrowded: () => sessions.size > config.maxClients / 2,
        filter: new Rspamd(config, this.#deps.log.child('filter'), this.#deps.platform.httpRequest),
      },
    };
  }
}
