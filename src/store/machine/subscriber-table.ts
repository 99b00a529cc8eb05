// The subscriber counts that scripts see. Every member runs a script, and all must get the same
// reply from PUBLISH or PUBSUB, so these counts are replicated state. They change only through the
// internal command below, which a node writes before a script (server/pubsub/subscriber-sync.ts).
//
//   SUBSCRIBERS [KIND NAME COUNT]...

import { SCRIPT_SUBSCRIBERS_LEVEL } from '../../base/feature-levels.js';
import { GlobIndex } from '../base/glob-index.js';
import type { SubscriberKind, SubscriberView } from '../commands/spec.js';
import { OK, type Reply } from '../resp/reply.js';
import type { StatePart } from './parts.js';

export const SUBSCRIBERS_COMMAND = 'SUBSCRIBERS';

/** Names beyond this total are not recorded, so that a snapshot can hold the table. */
const TABLE_BYTES_MAX = 64 * 2 ** 20;
const ROW_BYTES = 32;

export class SubscriberTable implements StatePart, SubscriberView {
  readonly name = 'subscribers';
  readonly since = SCRIPT_SUBSCRIBERS_LEVEL;
  /** Called after a count has changed. It must not change the state. */
  onChange: (kind: SubscriberKind, name: string) => void = () => {};
  readonly #counts: Readonly<Record<SubscriberKind, Map<string, number>>> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map(),
  };
  readonly #patterns = new GlobIndex<number>();
  #bytes = 0;

  countOf(kind: SubscriberKind, name: string): number {
    return this.#counts[kind].get(name) ?? 0;
  }

  namesOf(kind: SubscriberKind): ReadonlySet<string> {
    return new Set(this.#counts[kind].keys());
  }

  /** The reply of PUBLISH or SPUBLISH. */
  receiversOf(channel: string, toShard: boolean): number {
    if (toShard) return this.countOf('shardChannels', channel);
    let receivers = this.countOf('channels', channel);
    if (this.#patterns.size === 0) return receivers;
    this.#patterns.forEachMatch(channel, (count) => {
      receivers += count;
    });
    return receivers;
  }

  apply(args: readonly string[]): Reply {
    this.#setAll(args.slice(1));
    return OK;
  }

  /** The arguments of a SUBSCRIBERS command that fills an empty table. */
  dump(): readonly string[] {
    return Object.entries(this.#counts).flatMap(([kind, counts]) =>
      [...counts].flatMap(([name, count]) => [kind, name, String(count)]),
    );
  }

  load(rows: readonly string[] = []): void {
    for (const [kind, counts] of Object.entries(this.#counts)) {
      for (const name of counts.keys()) this.#set(kind as SubscriberKind, name, 0);
    }
    this.#setAll(rows);
  }

  #setAll(rows: readonly string[]): void {
    for (let at = 0; at + 2 < rows.length; at += 3) {
      const kind = rows[at]!;
      if (!Object.hasOwn(this.#counts, kind)) continue;
      this.#set(kind as SubscriberKind, rows[at + 1]!, Number(rows[at + 2]));
    }
  }

  #set(kind: SubscriberKind, name: string, count: number): void {
    const before = this.countOf(kind, name);
    const addedBytes = (Math.sign(count) - Math.sign(before)) * (ROW_BYTES + name.length);
    if (count === before || this.#bytes + addedBytes > TABLE_BYTES_MAX) return;
    this.#bytes += addedBytes;
    const counts = this.#counts[kind];
    for (const each of kind === 'patterns' ? [counts, this.#patterns] : [counts]) {
      if (count === 0) each.delete(name);
      else each.set(name, count);
    }
    this.onChange(kind, name);
  }
}
