// Keeps a program's configuration in step with the shared settings. A running program keeps its
// last settings whatever happens to the stored ones. A starting one is not ready until it has them.

import { isDeepStrictEqual } from 'node:util';
import { reasonOf } from '../../base/errors.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { ConfigError } from '../../config/problem.js';
import type { Rows, Values } from '../../config/setting.js';
import type { Logger } from '../../observe/logger.js';
import type { CachedSettings } from '../lists/cached-settings.js';
import { FlushMarkers } from '../lists/flush-markers.js';
import {
  latestRevision,
  nullIfUnusable,
  type SettingsFacts,
  type SettingsProposal,
  type SettingsRevision,
  type SettingTexts,
  summarizeRevision,
} from '../lists/settings-record.js';
import type { MailConfig } from './settings.js';

interface FollowerOptions<R extends Rows> {
  readonly rows: R;
  readonly store: StoreCalls;
  /** Refreshes the program's copy. Null without lists.secret. */
  readonly load: () => Promise<CachedSettings | null>;
  /** Throws ConfigError. */
  readonly merge: (own: Values<R>, texts: SettingTexts) => Values<R>;
  readonly use: (config: Values<R>) => void;
  readonly onReady?: () => void;
  /** Called when `facts` have changed. */
  readonly onChange: () => void;
  readonly log: Logger;
}

const STORE_PROBLEMS = {
  current: '',
  lost: 'the store has lost them, or has an earlier revision',
  unreadable: 'they are damaged, or lists.secret cannot decrypt them',
};

export class SettingsFollower<R extends Rows> {
  readonly #options: FollowerOptions<R>;
  readonly #place: Pick<MailConfig, 'namespace' | 'storeUrl'>;
  /** The configuration from the program's file, flags and variables. */
  own: Values<R>;
  #config: Values<R>;
  #revision: SettingsRevision | null = null;
  /** Earlier revisions are never used. */
  #earliestAt = 0;
  #rejected: { readonly at: number; readonly problem: string } | null = null;
  /** The paths of the settings that differ between `own` and `#config`. */
  #overridden: readonly string[] = [];
  #verdict = { id: '', problem: '' };
  #pendingPoll: Promise<void> | null = null;
  /** False until the program has the shared settings, or knows that there are none. */
  isReady = false;
  facts: SettingsFacts = { revision: null, overridden: [], problem: '', verdict: this.#verdict };

  constructor(
    own: Values<R> & Pick<MailConfig, 'namespace' | 'storeUrl'>,
    options: FollowerOptions<R>,
  ) {
    this.#options = options;
    this.#place = own;
    this.own = own;
    this.#config = own;
  }

  /** Returns the merged configuration. Throws ConfigError before changing anything. */
  reload(own: Values<R>): Values<R> {
    const config = this.#revision === null ? own : this.#options.merge(own, this.#revision.texts);
    this.own = own;
    this.#setConfig(config);
    this.#rejected = null;
    return config;
  }

  /** Call before the program serves, and then once per second. Never rejects. */
  poll(): Promise<void> {
    if (!this.#options.store.up) return Promise.resolve();
    const wasReady = this.isReady;
    this.#pendingPoll ??= (wasReady ? this.#options.load().then(this.#follow) : this.#start())
      .catch((error: unknown) =>
        error instanceof StoreUnavailableError ? this.facts.problem : reasonOf(error),
      )
      .then((problem) => {
        this.#pendingPoll = null;
        if (this.isReady && !wasReady) this.#options.onReady?.();
        if (this.#report(problem)) this.#options.onChange();
      });
    return this.#pendingPoll;
  }

  /** Resolves with the problem, if any. */
  async #start(): Promise<string> {
    const { store, load } = this.#options;
    const { namespace, storeUrl } = this.#place;
    const [view, marker] = await Promise.all([
      lookAtCluster(store, namespace).catch(nullIfUnusable),
      new FlushMarkers(store, namespace, storeUrl.db).state('settings').catch(nullIfUnusable),
    ]);
    const latest = await latestRevision(store, namespace, view?.nodes ?? []);
    this.#earliestAt = latest?.at ?? 0;
    const cache = await load();
    const problem = this.#follow(cache);
    const isExpected = latest === null ? marker === 'lost' : latest.paths.length > 0;
    this.isReady = this.#revision !== null || (!isExpected && problem === '');
    if (this.isReady) return problem;
    const cause = cache === null ? 'lists.secret is not set' : STORE_PROBLEMS.lost;
    return `not loaded since the start: ${problem || cause}`;
  }

  /** Returns the problem, if any. */
  readonly #follow = (cache: CachedSettings | null): string => {
    if (cache === null) return '';
    if (cache.proposal !== null) this.#judge(cache.proposal);
    const revision = cache.record?.revisions[0];
    const isNew = revision !== undefined && revision.at >= this.#earliestAt;
    if (isNew && revision.at !== this.#rejected?.at) this.#adopt(revision);
    return this.#rejected?.problem ?? STORE_PROBLEMS[cache.state];
  };

  #judge({ id, texts }: SettingsProposal): void {
    if (id === this.#verdict.id) return;
    try {
      this.#options.merge(this.own, texts);
      this.#verdict = { id, problem: '' };
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#verdict = { id, problem: error.problems.join('; ') };
    }
  }

  #adopt(revision: SettingsRevision): void {
    const { merge, use, log } = this.#options;
    if (revision.at === this.#revision?.at) return;
    try {
      const config = merge(this.own, revision.texts);
      if (!isDeepStrictEqual(config, this.#config)) use(config);
      this.#setConfig(config);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      const problem = `revision ${revision.number} is invalid here: ${error.problems.join('; ')}`;
      this.#rejected = { at: revision.at, problem };
      return;
    }
    this.#revision = revision;
    this.#rejected = null;
    const shared = Object.keys(revision.texts).join(' ');
    log.info('Shared settings applied', { revision: revision.number, shared });
  }

  #setConfig(config: Values<R>): void {
    const { rows } = this.#options;
    this.#config = config;
    this.#overridden = Object.keys(rows)
      .filter((key) => !isDeepStrictEqual(this.own[key], config[key]))
      .map((key) => rows[key]!.path);
  }

  /** Returns whether the facts have changed. */
  #report(problem: string): boolean {
    const { log } = this.#options;
    const before = this.facts;
    const revision = this.#revision && summarizeRevision(this.#revision);
    this.facts = { revision, overridden: this.#overridden, problem, verdict: this.#verdict };
    if (problem !== '' && problem !== before.problem)
      log.warn('Needs attention', { what: `shared settings: ${problem}` });
    return !isDeepStrictEqual(before, this.facts);
  }
}
