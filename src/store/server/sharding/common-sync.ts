// Propagates users, settings and functions (machine/sharding/common-state.ts) to the other shards.
// The owner of slot 0 sends each change at once. Any other shard steps in if a shard stays behind
// it, because the owner may be unreachable or lost.

import { sha256 } from '../../../platform/crypto/checksum.js';
import { SECTIONS, type Section } from '../../machine/sharding/common-state.js';
import { COMMON_SLOT } from '../../machine/sharding/slot-state.js';
import type { Gossip, ShardsHost } from './host.js';
import type { ShardTasks } from './tasks.js';

/** Well below the smallest proto-max-bulk-len and client-query-buffer-limit. */
const CHUNK_BYTES = 256 * 1024;
/** Other shards wait this long for the owner of slot 0 to send a change before they relay it. */
const RELAY_AFTER_MS = 1000;
/** A shard that lags behind the owner for this long reports a problem. */
const CHECK_AFTER_MS = 3000;

export class CommonSync {
  readonly #host: ShardsHost;
  readonly #tasks: ShardTasks;
  readonly #latestGossip: ReadonlyMap<string, Gossip>;
  /** When each shard fell behind this shard, in monotonic ms. */
  readonly #behindSince = new Map<string, number>();
  /** The transfers in progress, by section and shard. */
  readonly #transfers = new Map<string, Promise<void>>();
  /** The owner's version that this shard has to reach next, and when it was announced. */
  #target: { readonly news: Gossip | undefined; readonly at: number } | null = null;

  /** `heard`: the latest news of each shard. */
  constructor(host: ShardsHost, tasks: ShardTasks, heard: ReadonlyMap<string, Gossip>) {
    this.#host = host;
    this.#tasks = tasks;
    this.#latestGossip = heard;
  }

  /** Called periodically on the leader. */
  tick(now: number): void {
    const { slots } = this.#host;
    const owner = slots.commonElsewhere;
    for (const shard of slots.map!.shards.keys()) {
      if (shard === owner) this.#checkLagBehindOwner(owner, now);
      else this.#syncIfBehind(shard, now);
    }
  }

  /** Resolves when the shard has the present state. */
  async sendAll(shard: string): Promise<void> {
    for (const section of SECTIONS) await this.deliver(shard, section);
  }

  /** Resolves when the shard has the present state of a section. Callers share transfers. */
  async deliver(shard: string, section: Section): Promise<void> {
    const name = `${section} ${shard}`;
    // A transfer that is already running may carry an older version.
    await this.#transfers.get(name)?.catch(() => {});
    const transfer =
      this.#transfers.get(name) ??
      this.#send(shard, section).finally(() => this.#transfers.delete(name));
    this.#transfers.set(name, transfer);
    await transfer;
  }

  /** True if this shard has everything that the sender of `news` had. */
  hasReached(news: Gossip): boolean {
    const { versions } = this.#host.slots.common;
    return SECTIONS.every((section) => versions[section] >= news.sections.versions[section]);
  }

  #syncIfBehind(shard: string, now: number): void {
    const { slots } = this.#host;
    const isOwner = slots.owns(COMMON_SLOT);
    const news = this.#latestGossip.get(shard);
    if (isOwner && news !== undefined && !this.hasReached(news)) this.#raiseVersionAbove(news);
    const outdated = SECTIONS.filter(
      (section) =>
        news === undefined || news.sections.versions[section] < slots.common.versions[section],
    );
    if (outdated.length === 0) {
      this.#behindSince.delete(shard);
      return;
    }
    const since = this.#behindSince.getOrInsert(shard, now);
    if (!isOwner && now - since < RELAY_AFTER_MS) return;
    for (const section of outdated) {
      this.#tasks.attempt(section, shard, () => this.deliver(shard, section));
    }
  }

  async #send(shard: string, section: Section): Promise<void> {
    const host = this.#host;
    const { common } = host.slots;
    const news = await host.exchangeGossip(shard);
    if (news.sections.versions[section] >= common.versions[section]) return;
    const version = String(common.versions[section]);
    if (section === 'functions' && news.sections.functionsDigest === common.functionsDigest) {
      await host.tell(shard, 'common', 'same-functions', version, common.functionsDigest);
    } else {
      const text = common.dump(section);
      const head = [section, version, sha256(text)];
      for (let at = 0; at < text.length; at += CHUNK_BYTES) {
        const chunk = text.slice(at, at + CHUNK_BYTES);
        await host.tell(shard, 'common', ...head, String(at), String(text.length), chunk);
      }
    }
  }

  /**
   * After a restore, another shard can have a higher version than the new owner of slot 0. It would
   * ignore the owner's changes, so the owner continues above that version.
   */
  #raiseVersionAbove(news: Gossip): void {
    const host = this.#host;
    const isRecognised = news.map.some(
      ([from, , id]) => from === COMMON_SLOT && id === host.slots.self,
    );
    if (!isRecognised) return;
    const version = Math.max(...SECTIONS.map((section) => news.sections.versions[section]));
    this.#tasks.attempt('users', news.place.id, async () => {
      await host.write('common', 'overtake', String(version));
      host.logger.warn('Replacing newer users and functions of another shard after a restore', {
        shard: news.place.id,
      });
    });
  }

  #checkLagBehindOwner(owner: string, now: number): void {
    const news = this.#latestGossip.get(owner);
    this.#target ??= { news, at: now };
    const goal = this.#target.news;
    const isMet = news !== undefined && (this.hasReached(goal ?? news) || this.hasReached(news));
    if (isMet && news !== goal) this.#target = { news, at: now };
    if (now - this.#target.at < CHECK_AFTER_MS) return;
    this.#tasks.attempt('receive', owner, async () => {
      if (this.hasReached(await this.#host.exchangeGossip(owner))) return;
      throw new Error('its latest changes have not arrived');
    });
  }
}
