// The SMTP sessions of all nodes, in the store: a hash with an expiry time for each session, and an
// index. A session is removed when its connection closes, or expires if its node dies. SMTP does
// not wait for these writes. Changes are collected for a moment, and each session has at most one
// pending write. Passwords and messages are never stored here.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import { script } from '../../client/jobs/lua.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
import type { MailKeys } from '../keys.js';
import * as lua from '../lua/texts.js';

const putSession = script('session_put', lua.putSession);

export interface SessionState {
  readonly node: string;
  readonly clientIp: string;
  readonly startedAt: number;
  helo: string;
  user: string;
  tls: boolean;
  /** connected, mail or data. */
  state: string;
  mailFrom: string;
  recipients: number;
  accepted: number;
  rejected: number;
}

/**
 * An open SMTP session. Besides `id`, it has the string fields `node`, `client_ip`, `started_at`,
 * `helo`, `user`, `tls`, `state`, `mail_from`, `recipients`, `accepted` and `rejected`.
 */
export type ListedSession = Readonly<Record<string, string>> & { readonly id: string };

interface LiveSession {
  readonly id: string;
  readonly state: SessionState;
  dirty: boolean;
  /** The index has the current expiry time. */
  indexed: boolean;
  writing: boolean;
  ended: boolean;
}

const LIST_MAX = 1_000;
const FLUSH_MS = 100;
/** For a session that sends message after message, which would otherwise cost a write each. */
const BULK_FLUSH_MS = 1_000;

export class SessionRegistry {
  readonly #store: Store;
  readonly #keys: MailKeys;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #ttlMs: number;
  readonly #live = new Map<string, LiveSession>();
  /** Changed sessions, by the delay of their write. */
  readonly #flushes = new Map<number, { sessions: Set<LiveSession>; timer: Timer }>();
  #refresh: Timer | null = null;

  constructor(options: {
    store: Store;
    keys: MailKeys;
    clock: Clock;
    log: Logger;
    ttlMs: number;
  }) {
    this.#store = options.store;
    this.#keys = options.keys;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#ttlMs = options.ttlMs;
  }

  get size(): number {
    return this.#live.size;
  }

  start(): void {
    this.#refresh = this.#clock.every(Math.max(this.#ttlMs / 3, 50), () => {
      for (const session of this.#live.values()) {
        session.indexed = false;
        this.#write(session);
      }
    });
  }

  /** Removes this node's sessions. */
  async stop(): Promise<void> {
    this.#refresh?.cancel();
    for (const { timer } of this.#flushes.values()) timer.cancel();
    this.#flushes.clear();
    await Promise.all([...this.#live.values()].map((session) => this.#end(session)));
  }

  open(id: string, state: SessionState): void {
    const session = { id, state, dirty: false, indexed: false, writing: false, ended: false };
    this.#live.set(id, session);
    this.#write(session);
  }

  /** Null if the session is unknown. */
  get(id: string): SessionState | null {
    return this.#live.get(id)?.state ?? null;
  }

  update(id: string, change: Partial<SessionState>): void {
    const session = this.#live.get(id);
    if (session === undefined) return;
    Object.assign(session.state, change);
    this.#touch(session);
  }

  close(id: string): void {
    const session = this.#live.get(id);
    if (session !== undefined) void this.#end(session);
  }

  /**
   * Up to 1000 sessions of all nodes, latest expiry first. Removes expired sessions from the index.
   */
  async list(): Promise<ListedSession[]> {
    const index = this.#keys.sessions;
    const ids = await this.#store.run('zrevrange', (client) =>
      client.zrevrange(index, 0, LIST_MAX - 1),
    );
    const found = await Promise.all(
      ids.map((id) =>
        this.#store.run('hgetall', (client) => client.hgetall(this.#keys.session(id))),
      ),
    );
    const listed: ListedSession[] = [];
    const gone: string[] = [];
    ids.forEach((id, at) => {
      const fields = found[at] ?? {};
      if (Object.keys(fields).length === 0) gone.push(id);
      else listed.push({ ...fields, id });
    });
    if (gone.length > 0) await this.#store.run('zrem', (client) => client.zrem(index, ...gone));
    return listed;
  }

  #touch(session: LiveSession): void {
    const delayMs = session.state.accepted > 1 ? BULK_FLUSH_MS : FLUSH_MS;
    const planned = this.#flushes.get(delayMs);
    if (planned !== undefined) {
      planned.sessions.add(session);
      return;
    }
    const sessions = new Set([session]);
    const timer = this.#clock.after(delayMs, () => {
      this.#flushes.delete(delayMs);
      for (const changed of sessions) this.#write(changed);
    });
    this.#flushes.set(delayMs, { sessions, timer });
  }

  #write(session: LiveSession): void {
    session.dirty = true;
    if (!session.writing && !session.ended) void this.#writeWhileDirty(session);
  }

  async #writeWhileDirty(session: LiveSession): Promise<void> {
    session.writing = true;
    try {
      while (session.dirty && !session.ended && this.#store.up) {
        session.dirty = false;
        await this.#put(session);
      }
    } catch (error) {
      this.#log.debug('Failed to store a session', { id: session.id, reason: reasonOf(error) });
    } finally {
      session.writing = false;
      if (session.ended) void this.#remove(session.id);
    }
  }

  async #put(session: LiveSession): Promise<void> {
    const fields: (string | number)[] = [this.#ttlMs];
    for (const [name, value] of Object.entries(session.state)) {
      fields.push(toSnakeCase(name), String(value));
    }
    const writes = [this.#store.script(putSession, [this.#keys.session(session.id)], fields, 0)];
    if (!session.indexed) {
      session.indexed = true;
      const expiry = this.#clock.now() + this.#ttlMs;
      writes.push(
        this.#store.run('zadd', (client) => client.zadd(this.#keys.sessions, expiry, session.id)),
      );
    }
    await Promise.all(writes);
  }

  async #end(session: LiveSession): Promise<void> {
    session.ended = true;
    this.#live.delete(session.id);
    // A pending write would create the session again; #writeWhileDirty() removes it afterwards.
    if (!session.writing) await this.#remove(session.id);
  }

  async #remove(id: string): Promise<void> {
    if (!this.#store.up) return;
    try {
      await Promise.all([
        this.#store.run('del', (client) => client.del(this.#keys.session(id))),
        this.#store.run('zrem', (client) => client.zrem(this.#keys.sessions, id)),
      ]);
    } catch (error) {
      this.#log.debug('Failed to remove a session; it will expire', {
        id,
        reason: reasonOf(error),
      });
    }
  }
}

function toSnakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
