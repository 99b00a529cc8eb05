// The events that wait for the logins' webhooks. One cursor passes through the history for all
// logins, and copies each event to the outbox of its login. Any node may lease a due outbox. Each
// call serves many logins, and none visits a login that has nothing to send.
//
//   due        sorted set: when each outbox is due, which may be the end of a lease or a pause
//   due:LOGIN  sorted set: the outbox, with each event by the time of its next attempt
//   sizes      sorted set: the bytes of each outbox
//   holders    hash: the node that has leased an outbox, or `paused`
//   failures   hash: since when and why an endpoint fails
//   drops      hash: how many events a login has lost, and when
//
// The history's state hash has the fields `outbox-cursor` and `outbox-bytes`.

import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import { script } from '../../client/jobs/lua.js';
import { storeTime } from '../../client/jobs/store.js';
import type { LoginScope } from '../address/login-scope.js';
import type { WebhookHealth } from '../list-types.js';
import { QueueLayout } from '../queue-layout.js';
import { decodeEvents } from './events.js';
import type { MailEvent } from './history-types.js';
import * as lua from './lua/texts.js';
import { type HistoryCommands, historyKeys } from './streams.js';

export interface EndpointFailure {
  /** Unix ms on the store's clock. */
  readonly since: number;
  readonly reason: string;
}

export interface OutboxLease {
  readonly login: LoginScope;
  /** Unix ms on the store's clock. */
  readonly at: number;
  readonly failure: EndpointFailure | null;
  /** Each due event with the text that stands for it in the outbox. */
  readonly texts: ReadonlyMap<MailEvent, string>;
}

/** The outcome of a round. An event that it does not name stays due. */
export interface OutboxResult {
  readonly login: LoginScope;
  readonly finished: string[];
  readonly dropped: string[];
  readonly retries: { readonly text: string; readonly delayMs: number }[];
  failure: EndpointFailure | null;
  /** How long the endpoint gets no request. */
  pauseMs: number;
}

type LeaseReply = [now: number, leases: [login: string, failure: string, events: string[]][]];

const fillOutboxes = script('outboxes_fill', lua.fillOutboxes);
const leaseOutboxes = script('outboxes_lease', lua.leaseOutboxes);
const deleteOutbox = script('outbox_delete', lua.deleteOutbox);

/** A failure or a lag of this length is reported. */
const REPORTED_AFTER_MS = 60_000;
const DROPS_REPORTED_MS = 3_600_000;

export class LoginOutboxes {
  readonly #store: HistoryCommands;
  readonly #keys: Readonly<Record<'state' | 'due' | 'failures' | 'drops', string>>;
  readonly #scriptKeys: readonly string[];

  constructor(store: HistoryCommands, namespace: string) {
    const { events, state } = historyKeys(namespace);
    const key = (name: string): string => `${events}:outboxes:${name}`;
    const seq = new QueueLayout(namespace).messages.named('seq');
    this.#store = store;
    this.#keys = { state, due: key('due'), failures: key('failures'), drops: key('drops') };
    this.#scriptKeys = [seq, state, ...['due', 'sizes', 'holders', 'failures', 'drops'].map(key)];
  }

  /** The ID up to which the history has been copied; empty at first. */
  async cursor(): Promise<string> {
    return String((await this.#store.command('hget', this.#keys.state, 'outbox-cursor')) ?? '');
  }

  /** Does nothing unless the cursor is still at `from`. */
  async fill(
    [from, to]: readonly [string, string],
    events: readonly (readonly [LoginScope, MailEvent])[],
    bytesMax: number,
  ): Promise<void> {
    const pairs = events.flatMap(([login, { id, at: _at, ...data }]) => [
      login,
      `${id} ${JSON.stringify(data)}`,
    ]);
    await this.#store.script(fillOutboxes, this.#scriptKeys, [from, to, bytesMax, ...pairs]);
  }

  /** Negative if an outbox is overdue, and null if all are empty. Only reads. */
  async dueInMs(): Promise<number | null> {
    const dueAt = await this.#firstScore(this.#keys.due);
    return dueAt === null ? null : dueAt - (await storeTime(this.#store));
  }

  /** Saves `results`, renews the leases of `running`, and takes new ones unless `leaseMs` is 0. */
  async exchange(
    owner: string,
    leaseMs: number,
    results: readonly OutboxResult[],
    running: readonly LoginScope[],
  ): Promise<OutboxLease[]> {
    const saved = results.map((result) => ({
      ...result,
      failure: result.failure === null ? '' : JSON.stringify(result.failure),
    }));
    const args = [owner, leaseMs, JSON.stringify(saved), JSON.stringify(running)];
    const reply = await this.#store.script(leaseOutboxes, this.#scriptKeys, args);
    const [at, leases] = reply as LeaseReply;
    return leases.map(([login, failure, texts]) => ({
      login,
      at,
      failure: failure === '' ? null : (JSON.parse(failure) as EndpointFailure),
      texts: new Map(texts.flatMap((text) => eventsIn(text).map((event) => [event, text]))),
    }));
  }

  /** Ends the pause of an endpoint. */
  async resume(login: LoginScope): Promise<void> {
    await writeEvenIfFull(this.#store, 'zadd', this.#keys.due, 'XX', 0, login);
  }

  async delete(login: LoginScope): Promise<void> {
    await this.#store.script(deleteOutbox, this.#scriptKeys, [login]);
  }

  /** The logins that have waiting events or have lost some, optionally only among `logins`. */
  async health(logins?: readonly LoginScope[]): Promise<Map<LoginScope, WebhookHealth>> {
    const store = this.#store;
    const waiting = (await store.command('zrange', this.#keys.due, 0, -1)) as string[];
    const dropping = (await store.command('hkeys', this.#keys.drops)) as string[];
    const all = new Set([...waiting, ...dropping]);
    const names = logins?.filter((login) => all.has(login)) ?? [...all].sort();
    if (names.length === 0) return new Map();
    const now = await storeTime(store);
    const healths = await Promise.all(names.map((login) => this.#healthOf(login, now)));
    return new Map(names.map((login, at) => [login, healths[at]!]));
  }

  async #healthOf(login: LoginScope, now: number): Promise<WebhookHealth> {
    const { due, failures, drops } = this.#keys;
    const [waiting, dueAt, failure, dropped] = await Promise.all([
      this.#store.command('zcard', `${due}:${login}`),
      this.#firstScore(`${due}:${login}`),
      this.#field<EndpointFailure>(failures, login),
      this.#field<{ count: number; at: number }>(drops, login),
    ]);
    const lagMs = now - Math.min(dueAt ?? now, failure?.since ?? now);
    return {
      waiting: Number(waiting),
      dropped: dropped?.count ?? 0,
      failure: failure?.reason ?? '',
      needsAttention: lagMs >= REPORTED_AFTER_MS || now - (dropped?.at ?? 0) < DROPS_REPORTED_MS,
    };
  }

  async #field<T>(key: string, login: LoginScope): Promise<T | null> {
    return JSON.parse(String(await this.#store.command('hget', key, login))) as T | null;
  }

  async #firstScore(key: string): Promise<number | null> {
    const reply = (await this.#store.command('zrange', key, 0, 0, 'WITHSCORES')) as unknown[];
    return reply.length === 0 ? null : Number(reply.flat()[1]);
  }
}

function eventsIn(text: string): MailEvent[] {
  const space = text.indexOf(' ');
  return decodeEvents([{ id: text.slice(0, space), text: text.slice(space + 1) }]);
}
