// Brings the replicated subscriber counts (machine/subscriber-table.ts) up to date before a script
// of this node. Every member knows the counts of the whole shard, so it writes those that differ,
// in the same batch as the script. Subscriptions that no script follows never reach the log.

import type { SubscriberKind, SubscriberView } from '../../commands/spec.js';
import { NODE } from '../../machine/acl/users.js';
import { SUBSCRIBERS_COMMAND } from '../../machine/subscriber-table.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';

/** More names than these go into several commands. */
const WRITE_NAMES_MAX = 4096;
const WRITE_BYTES_MAX = 2 ** 20;

type CountRow = readonly [kind: SubscriberKind, name: string, count: string];

export class SubscriberSync {
  readonly #server: Server;
  readonly #live: SubscriberView;
  /** The names whose replicated count may differ from the live one. */
  readonly #stale = new Map<SubscriberKind, Set<string>>();
  #pendingWrites = 0;

  constructor(server: Server, live: SubscriberView) {
    this.#server = server;
    this.#live = live;
    const { subscribers } = server.group.machine;
    subscribers.onChange = (kind, name) => {
      if (this.#differs(kind, name)) this.#markStale(kind, name);
    };
    for (const kind of ['channels', 'patterns', 'shardChannels'] as const) {
      for (const name of [...subscribers.namesOf(kind), ...live.namesOf(kind)]) {
        this.noteChange(kind, name);
      }
    }
  }

  /** Call after a live count has changed. */
  noteChange(kind: SubscriberKind, name: string): void {
    // A pending write may be about to store an older count.
    if (this.#pendingWrites > 0 || this.#differs(kind, name)) this.#markStale(kind, name);
    else this.#stale.get(kind)?.delete(name);
  }

  #differs(kind: SubscriberKind, name: string): boolean {
    const { subscribers } = this.#server.group.machine;
    return subscribers.countOf(kind, name) !== this.#live.countOf(kind, name);
  }

  #markStale(kind: SubscriberKind, name: string): void {
    this.#stale.getOrInsertComputed(kind, () => new Set()).add(name);
  }

  writeCounts(): void {
    if (this.#stale.size === 0) return;
    const isTableCurrent = this.#pendingWrites === 0;
    let rows: CountRow[] = [];
    let bytes = 0;
    for (const [kind, names] of this.#stale) {
      for (const name of names) {
        if (isTableCurrent && !this.#differs(kind, name)) continue;
        rows.push([kind, name, String(this.#live.countOf(kind, name))]);
        bytes += name.length;
        if (rows.length < WRITE_NAMES_MAX && bytes < WRITE_BYTES_MAX) continue;
        this.#write(rows);
        rows = [];
        bytes = 0;
      }
    }
    this.#stale.clear();
    if (rows.length > 0) this.#write(rows);
  }

  #write(rows: readonly CountRow[]): void {
    this.#pendingWrites++;
    const onEnd = (_reply: unknown, applied: boolean): void => {
      this.#pendingWrites--;
      if (!applied) for (const [kind, name] of rows) this.#markStale(kind, name);
    };
    const command = [SUBSCRIBERS_COMMAND, ...rows.flat()];
    this.#server.group.write(new InternalWrite(command, 0, NODE, onEnd));
  }
}
