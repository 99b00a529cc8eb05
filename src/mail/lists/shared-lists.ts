// Assembles a node's side of the shared lists, and keeps their state across reloads.

import { reasonOf } from '../../base/errors.js';
import type { CallPolicy, StoreCalls } from '../../client/connection/call-policy.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { ConfigError } from '../../config/problem.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { RelayPolicy, type RelaySettings } from '../access/relay-policy.js';
import type { DnsCheck, ListFacts, SendingDomain } from '../list-types.js';
import { type DkimKey, DkimKeys } from '../message/dkim.js';
import type { AgentField } from '../message/header-editor.js';
import { ReportTokens } from '../message/report-token.js';
import type { DnsResolver } from '../platform/dns.js';
import { externalAddresses, type MailPlatform } from '../platform/mail-platform.js';
import type { MessageFacts } from '../queue/queue.js';
import type { QueueOrders } from '../queue/queue-orders.js';
import type { CachedSettings } from './cached-settings.js';
import { createResolver } from './dns-records.js';
import { ErasureWatch } from './erasure-watch.js';
import { FlushMarkers, MARKED_LISTS, type MarkedData } from './flush-markers.js';
import { FlushWatch } from './flush-watch.js';
import { LIST_PROBLEM } from './followers.js';
import { KeyActivation } from './key-activation.js';
import { type ChangedNames, ListCache } from './list-cache.js';
import { type FileLogins, MergedLogins } from './merged-logins.js';
import { proveProfile } from './profile-proof.js';
import { naming, RecordProblems } from './record-problems.js';
import { ReportKey } from './report-key.js';
import { SealedStore } from './sealed-store.js';
import { Sealer } from './sealing.js';
import type { SendingNode } from './sending-nodes.js';
import { ProfilePublisher, type ProfileSettings, sendingProfile } from './sending-profile.js';
import { SuppressionGuard } from './suppression-guard.js';
import { SuppressionStore } from './suppression-store.js';

interface ListSettings extends FileLogins, ProfileSettings, RelaySettings {
  readonly nodeId: string;
  readonly namespace: string;
  readonly storeUrl: { readonly db: number };
  readonly nextHopDns: readonly string[];
  readonly authInsecure: boolean;
  readonly listSecrets: readonly string[];
  readonly suppressionsEnabled: boolean;
  readonly suppressionTtlMs: number;
}

interface ListFiles {
  readonly config: ListSettings;
  readonly tls: object | null;
  readonly dkimKeys: readonly DkimKey[];
}

export interface MonitorInput {
  readonly cache: ListCache;
  readonly namespace: string;
  readonly resolver: DnsResolver;
  /** True once a reload or a shutdown has cancelled the resolver's lookups. */
  readonly isCancelled: () => boolean;
}

export interface DomainMonitor {
  /** The domains whose last check found a missing or wrong record. */
  readonly failing: ReadonlySet<string>;
  /** Never rejects. */
  poll(input: MonitorInput): Promise<void>;
  /** Checks one domain now, and saves nothing. */
  check(
    domain: SendingDomain,
    senders: readonly SendingNode[],
    resolver: DnsResolver,
  ): Promise<DnsCheck[]>;
}

/** How long a new suppression waits for an unavailable store. */
const LEARNING_MS = 3_600_000;
const PROOF_RENEWAL_MS = 3_600_000;

export class SharedLists implements QueueOrders {
  readonly #store: StoreCalls;
  readonly #learningStore: StoreCalls;
  readonly #platform: MailPlatform;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #activation: KeyActivation;
  readonly #flushWatch: FlushWatch;
  readonly #reportKey: ReportKey;
  /** Null without lists.secret. */
  #cache: ListCache | null = null;
  #resolver: DnsResolver | null = null;
  #problemFinder!: RecordProblems;
  #recordProblems: readonly string[] = [];
  #files!: ListFiles;
  #profile!: ProfilePublisher;
  #reportKeyProblem = '';
  #proof: ListFacts['proof'] = null;
  /** Set by helios-smtp. The exported library lacks the SPF evaluator (spf-library.ts). */
  monitor: DomainMonitor | null = null;
  /** Called once for each request that the store relays (admin/relay.ts). */
  onRequest: ((request: string) => void) | null = null;
  /** The mail nodes as of the last heartbeat; empty before the first. */
  nodes: () => readonly ClusterNode[] = () => [];
  #lastRequest = '';
  logins!: MergedLogins;
  dkim!: DkimKeys;
  reportTokens!: ReportTokens;
  /** Null unless suppressions.enabled is set. */
  suppressions: SuppressionGuard | null = null;

  constructor(files: ListFiles, calls: CallPolicy, platform: MailPlatform, log: Logger) {
    const { clock } = platform;
    const store = calls.waiting;
    this.#learningStore = calls.owedFor(LEARNING_MS);
    this.#store = store;
    this.#platform = platform;
    this.#clock = clock;
    this.#log = log;
    this.#activation = new KeyActivation(store, clock, log);
    const { namespace, storeUrl } = files.config;
    const markers = new FlushMarkers(store, namespace, storeUrl.db);
    const erasures = new ErasureWatch(store, namespace, markers, log);
    this.#flushWatch = new FlushWatch(markers, erasures, clock, log);
    this.#reportKey = new ReportKey(store, namespace, platform.entropy);
    this.use(files);
  }

  /** Throws ConfigError if a reload with these secrets would stop stored logins or keys. */
  checkSecrets(secrets: readonly string[]): void {
    const cache = this.#cache;
    if (cache === null) return;
    const names =
      secrets.length === 0
        ? [...cache.namesLockedOutBy([]), ...cache.vanishedNames]
        : cache.namesLockedOutBy(new Sealer(secrets).ids);
    if (names.length === 0) return;
    const what = naming('lists.secret: the new value cannot decrypt', names);
    throw new ConfigError([`${what}; keep the old secret until "helios-cli smtp reseal" has run`]);
  }

  use(files: ListFiles): void {
    const { config, dkimKeys } = files;
    const { clock, entropy, hashing, interfaces } = this.#platform;
    this.#files = files;
    this.stop();
    this.#useSecrets(config);
    const profile = sendingProfile(config, dkimKeys, externalAddresses(interfaces()));
    const isReload = this.#profile !== undefined;
    this.#profile = new ProfilePublisher(profile, clock);
    // The next heartbeat names the new profile, and may leave before the next poll.
    if (isReload && this.#store.up) void this.#profile.poll(this.#store, config.namespace);
    this.#proof = null;
    this.logins = new MergedLogins(config, this.#cache, clock, hashing);
    const { returnDomains } = config;
    this.reportTokens = new ReportTokens({ returnDomains, keys: this.#reportKey, clock, entropy });
    this.dkim = new DkimKeys(dkimKeys, hashing, this.#cache, this.reportTokens);
    void this.suppressions?.flush();
    this.suppressions = config.suppressionsEnabled ? this.#createGuard(config) : null;
    this.#problemFinder = new RecordProblems({
      logins: this.logins,
      dkimKeys,
      canLogIn: files.tls !== null || config.authInsecure,
    });
    const { logins, domains } = this.#cache ?? {};
    this.#onChange({ logins: [...(logins?.keys() ?? [])], domains: [...(domains?.keys() ?? [])] });
  }

  /** Call before the node listens, and then once per second. Never rejects. */
  async poll(): Promise<void> {
    if (!this.#store.up) return;
    const { namespace } = this.#files.config;
    void this.suppressions?.flush();
    if (this.#cache !== null) {
      this.#resolver ??= this.createResolver();
      const resolver = this.#resolver;
      const isCancelled = (): boolean => resolver !== this.#resolver;
      void this.#activation.poll(this.#cache.store, resolver);
      void this.monitor?.poll({ cache: this.#cache, namespace, resolver, isCancelled });
    }
    await Promise.all([
      this.#cache?.refresh(),
      this.#profile.poll(this.#store, namespace),
      this.#refreshReportKey(),
    ]);
    const request = this.#cache?.request ?? '';
    if (request !== '' && request !== this.#lastRequest) this.onRequest?.(request);
    this.#lastRequest = request;
    await this.#watchForFlush();
  }

  /** Shares the store call of a running poll. Null without lists.secret. */
  async loadSettings(): Promise<CachedSettings | null> {
    await this.#cache?.refresh();
    return this.#cache?.settings ?? null;
  }

  async holdsMailOf(user: string): Promise<boolean> {
    if (!this.logins.holdsMailOf(user)) return false;
    // The operator may have enabled the login and released its mail since the last poll.
    await this.#cache?.refresh();
    return this.logins.holdsMailOf(user);
  }

  allowsAgents(user: string, fields: readonly AgentField[]): boolean {
    return this.logins.refuseAgents(user, fields, this.dkim) === null;
  }

  async optOuts(facts: MessageFacts, recipients: readonly string[]): Promise<Map<string, string>> {
    return (await this.suppressions?.optOuts(facts, recipients)) ?? new Map();
  }

  createResolver(): DnsResolver {
    return createResolver(this.#files.config.nextHopDns, this.#platform.dns);
  }

  /** Null without lists.secret. */
  get sealed(): SealedStore | null {
    return this.#cache?.store ?? null;
  }

  /** Null without lists.secret. */
  get webhooks(): Pick<ListCache, 'webhooksSince' | 'webhookOf' | 'catchUp'> | null {
    return this.#cache;
  }

  async #refreshReportKey(): Promise<void> {
    if (!this.reportTokens.isEnabled) return;
    try {
      await this.#reportKey.refresh(this.sealed?.sealer ?? null, this.nodes());
      this.#reportKeyProblem = '';
    } catch (error) {
      if (error instanceof StoreUnavailableError || this.reportTokens.hasKey) return;
      const what = `cannot read the key of report tokens: ${reasonOf(error)}`;
      if (this.#reportKeyProblem === '') this.#log.warn('Needs attention', { what });
      this.#reportKeyProblem = what;
    }
  }

  #watchForFlush(): Promise<void> {
    const cache = this.#cache;
    const isUsed = {
      records: cache?.isLoaded,
      suppressions: this.suppressions !== null,
      settings: cache?.settings.record,
    };
    const reportsRecords = cache !== null && cache.error === '' && cache.vanishedNames.length > 0;
    return this.#flushWatch.poll(
      MARKED_LISTS.filter((list) => isUsed[list]),
      reportsRecords,
    );
  }

  /** Lets the first client after a reload or an outage through without waiting for a poll. */
  ensureLoaded(): Promise<void> | undefined {
    return this.#cache?.ensureLoaded();
  }

  /** Cancels DNS lookups, which would keep the process alive. */
  stop(): void {
    this.#resolver?.cancel();
    this.#resolver = null;
  }

  /** What a flush has erased, until it is recovered or its loss is accepted. */
  get erased(): readonly MarkedData[] {
    return this.#flushWatch.lost;
  }

  get facts(): ListFacts {
    return {
      secrets: this.#cache?.store.sealer.ids ?? [],
      suppressions: this.suppressions !== null,
      ...(this.#cache?.isLoaded && {
        vanished: this.#cache.vanishedNames.length,
        recovery: this.#cache.finishedRecovery,
      }),
      opensReportKey: true,
      profile: this.#profile.digest,
      proof: this.#cache && this.#currentProof(this.#cache.store.sealer),
    };
  }

  #currentProof(sealer: Sealer): ListFacts['proof'] {
    const { namespace, nodeId } = this.#files.config;
    const now = this.#clock.now();
    if (this.#proof === null || now - this.#proof.at > PROOF_RENEWAL_MS)
      this.#proof = proveProfile(sealer, [namespace, nodeId, this.#profile.digest], now);
    return this.#proof;
  }

  get problems(): string[] {
    const failing = [...(this.monitor?.failing ?? [])].filter((name) =>
      this.#cache?.domains.has(name),
    );
    const all = [
      ...this.#recordProblems,
      this.reportTokens.isEnabled ? this.#reportKeyProblem : '',
      ...(this.suppressions?.problems ?? []),
      naming('"smtp domains check" finds missing or wrong DNS records for', failing),
    ];
    return all.filter(Boolean).map((problem) => `${LIST_PROBLEM}: ${problem}`);
  }

  #useSecrets({ listSecrets, namespace }: ListSettings): void {
    if (listSecrets.length === 0) {
      this.#cache = null;
      return;
    }
    const sealed = new SealedStore(this.#store, namespace, new Sealer(listSecrets));
    this.#cache ??= new ListCache(sealed, this.#log, (changed) => this.#onChange(changed));
    this.#cache.store = sealed;
  }

  #createGuard(config: ListSettings): SuppressionGuard {
    return new SuppressionGuard({
      list: new SuppressionStore(this.#store, config.namespace, () => this.#clock.now()),
      learned: new SuppressionStore(this.#learningStore, config.namespace, () => this.#clock.now()),
      relay: new RelayPolicy(config),
      ttlMs: config.suppressionTtlMs,
      clock: this.#clock,
      log: this.#log,
    });
  }

  #onChange(changed: ChangedNames): void {
    const before = this.#recordProblems;
    this.#recordProblems =
      this.#cache === null ? [] : this.#problemFinder.update(this.#cache, changed);
    for (const what of this.#recordProblems) {
      if (!before.includes(what)) this.#log.warn('Needs attention', { what });
    }
    if (this.#cache !== null) this.#activation.watch(this.#cache, changed.domains);
  }
}
