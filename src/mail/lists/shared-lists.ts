// Assembles a node's side of the shared lists, and keeps their state across reloads.

import type { Resolver } from 'node:dns/promises';
import type { Store } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { RelayPolicy, type RelaySettings } from '../access/relay-policy.js';
import { type DkimKey, DkimKeys } from '../message/dkim.js';
import { createResolver } from './dns-records.js';
import { LIST_PROBLEM } from './followers.js';
import { KeyActivation } from './key-activation.js';
import { ListCache } from './list-cache.js';
import type { ListFacts } from './list-types.js';
import { type FileLogins, MergedLogins } from './merged-logins.js';
import { SealedStore } from './sealed-store.js';
import { Sealer } from './sealing.js';
import { ProfilePublisher, type ProfileSettings, sendingProfile } from './sending-profile.js';
import { SuppressionGuard } from './suppression-guard.js';
import { SuppressionStore } from './suppression-store.js';

interface ListSettings extends FileLogins, ProfileSettings, RelaySettings {
  readonly namespace: string;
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

const NAMES_SHOWN = 3;

export class SharedLists {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #activation: KeyActivation;
  /** Null without lists.secret. */
  #cache: ListCache | null = null;
  #resolver: Resolver | null = null;
  #recordProblems: readonly string[] = [];
  #files!: ListFiles;
  #profile!: ProfilePublisher;
  logins!: MergedLogins;
  dkim!: DkimKeys;
  /** Null unless suppressions.enabled is set. */
  suppressions: SuppressionGuard | null = null;

  constructor(files: ListFiles, store: Store, clock: Clock, log: Logger) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
    this.#activation = new KeyActivation(store, clock, log);
    this.use(files);
  }

  use(files: ListFiles): void {
    const { config, dkimKeys } = files;
    const clock = this.#clock;
    this.#files = files;
    this.stop();
    this.#useSecrets(config);
    this.#profile = new ProfilePublisher(sendingProfile(config, dkimKeys), clock);
    this.logins = new MergedLogins(config, this.#cache, clock);
    this.dkim = new DkimKeys(dkimKeys, this.#cache);
    this.suppressions = config.suppressionsEnabled ? this.#createGuard(config) : null;
    this.#onChange();
  }

  /** Call before the node listens, and then once per second. Never rejects. */
  async poll(): Promise<void> {
    if (!this.#store.up) return;
    const { namespace, nextHopDns } = this.#files.config;
    if (this.#cache !== null) {
      this.#resolver ??= createResolver(nextHopDns);
      void this.#activation.poll(this.#cache.store, this.#resolver);
    }
    await Promise.all([this.#cache?.refresh(), this.#profile.poll(this.#store, namespace)]);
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

  get facts(): ListFacts {
    return {
      secrets: this.#cache?.store.sealer.ids ?? [],
      suppressions: this.suppressions !== null,
      profile: this.#profile.digest,
    };
  }

  get problems(): string[] {
    const all = [...this.#recordProblems, ...(this.suppressions?.problems ?? [])];
    return all.map((problem) => `${LIST_PROBLEM}: ${problem}`);
  }

  #useSecrets({ listSecrets, namespace }: ListSettings): void {
    if (listSecrets.length === 0) {
      this.#cache = null;
      return;
    }
    const sealed = new SealedStore(this.#store, namespace, new Sealer(listSecrets));
    this.#cache ??= new ListCache(sealed, this.#log, () => this.#onChange());
    this.#cache.store = sealed;
  }

  #createGuard(config: ListSettings): SuppressionGuard {
    return new SuppressionGuard({
      list: new SuppressionStore(this.#store, config.namespace, () => this.#clock.now()),
      relay: new RelayPolicy(config),
      ttlMs: config.suppressionTtlMs,
      clock: this.#clock,
      log: this.#log,
    });
  }

  #onChange(): void {
    const before = this.#recordProblems;
    this.#recordProblems = this.#cache === null ? [] : this.#findProblems(this.#cache);
    for (const what of this.#recordProblems) {
      if (!before.includes(what)) this.#log.warn('Needs attention', { what });
    }
    if (this.#cache !== null) this.#activation.watch(this.#cache);
  }

  #findProblems({ error, logins, domains }: ListCache): string[] {
    const { config, tls, dkimKeys } = this.#files;
    const unreadable = [...logins, ...domains]
      .filter(([, record]) => record === 'unreadable')
      .map(([name]) => name);
    const enabled = [...logins.values()].flatMap((login) =>
      login === 'unreadable' || login.isDisabled ? [] : login.name,
    );
    const overridden = [
      ...enabled.filter((name) => this.logins.isInFiles(name)),
      ...new Set(dkimKeys.map(({ domain }) => domain).filter((domain) => domains.has(domain))),
    ];
    const lacksTls = enabled.length > 0 && tls === null && !config.authInsecure;
    return [
      error && `cannot read logins and domains: ${error}`,
      naming('lists.secret cannot decrypt', unreadable),
      naming("this node's files take precedence for", overridden),
      lacksTls ? 'logins need smtp.tls, or smtp.auth.allow_without_tls' : '',
    ].filter(Boolean);
  }
}

function naming(what: string, names: readonly string[]): string {
  if (names.length === 0) return '';
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : '';
  return `${what} ${names.slice(0, NAMES_SHOWN).join(', ')}${more}`;
}
