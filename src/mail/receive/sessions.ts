// The SMTP sessions of all nodes, in the store: a hash with an expiry time for each session, and an
// index. A session is removed when its connection closes, or expires if its node dies. SMTP does
// not wait for these writes. Changes are collected for a moment, and each session has at most one
// pending write. Passwords and messages are never stored here.

import { assert } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import { script } from '../../client/jobs/lua.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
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

/** A session's entry in the registry. After close(), nothing is written any more. */
export interface SessionListing {
  /** Direct changes are stored with the next update. */
  readonly state: SessionState;
  update(change: Partial<SessionState>): void;
  close(): void;
}

interface LiveSession {
  readonly id: string;
  readonly state: SessionState;
  dirty: boolean;
  /** True if the session index in the store has this session's current expiry time. */
  indexed: boolean;
  /** True once a write may have reached the store. */
  stored: boolean;
  writing: boolean;
  ended: boolean;
}

const LISTED_SESSIONS_MAX = 1_000;
const FLUSH_DELAY_MS = 100;
/**
 * Avoids a store write per message, for a session that sends many messages, and for a new session,
 * which may end after its first one.
 */
const LONG_FLUSH_DELAY_MS = 1_000;

export class SessionRegistry {
  readonly #calls: CallPolicy;
  readonly #keys: MailKeys;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #ttlMs: number;
  readonly #openSessions = new Set<LiveSession>();
  readonly #flushesByDelay = new Map<number, { sessions: Set<LiveSession>; timer: Timer }>();
  #refreshTimer: Timer | null = null;

  constructor(options: {
    calls: CallPolicy;
    keys: MailKeys;
    clock: Clock;
    log: Logger;
    ttlMs: number;
  }) {
    this.#calls = options.calls;
    this.#keys = options.keys;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#ttlMs = options.ttlMs;
  }

  get size(): number {
    return this.#openSessions.size;
  }

  start(): void {
    this.#refreshTimer = this.#clock.every(Math.max(this.#ttlMs / 3, 50), () => {
      for (const session of this.#openSessions) {
        session.indexed = false;
        this.#startWrite(session);
      }
      void this.#pruneIndex();
    });
  }

  /** Removes this node's sessions. */
  stop(): void {
    this.#refreshTimer?.cancel();
    for (const { timer } of this.#flushesByDelay.values()) timer.cancel();
    this.#flushesByDelay.clear();
    for (const session of this.#openSessions) this.#endSession(session);
  }

  open(id: string, state: SessionState): SessionListing {
    const session = {
      id,
      state,
      dirty: false,
      indexed: false,
      stored: false,
      writing: false,
      ended: false,
    };
    this.#openSessions.add(session);
    this.#scheduleWrite(session);
    return {
      state,
      update: (change) => {
        if (session.ended) return;
        Object.assign(state, change);
        this.#scheduleWrite(session);
      },
      close: () => this.#endSession(session),
    };
  }

  /**
   * Up to 1000 sessions of all nodes, latest expiry first. A new session of another node appears
   * within a second. Removes expired sessions from the index.
   */
  async list(): Promise<ListedSession[]> {
    const { sessions } = this.#keys;
    for (const session of this.#openSessions) if (!session.stored) this.#startWrite(session);
    const ids = await this.#calls.waiting.command(
      'zrevrange',
      sessions,
      0,
      LISTED_SESSIONS_MAX - 1,
    );
    return this.#load(ids as string[]);
  }

  /** Removes the index entries that crashed nodes and late writes have left. */
  async #pruneIndex(): Promise<void> {
    const range = ['-inf', this.#clock.now(), 'LIMIT', 0, LISTED_SESSIONS_MAX];
    try {
      const ids = await this.#calls.advisory.command(
        'zrangebyscore',
        this.#keys.sessions,
        ...range,
      );
      await this.#load(ids as string[]);
    } catch (error) {
      this.#log.debug('Failed to prune the session index', { reason: reasonOf(error) });
    }
  }

  /** Also removes the sessions that no longer exist from the index. */
  async #load(ids: readonly string[]): Promise<ListedSession[]> {
    const store = this.#calls.waiting;
    // ioredis converts HGETALL replies to objects.
    const found = (await Promise.all(
      ids.map((id) => store.command('hgetall', this.#keys.session(id))),
    )) as Record<string, string>[];
    const listed: ListedSession[] = [];
    const gone: string[] = [];
    ids.forEach((id, at) => {
      const fields = found[at] ?? {};
      if (Object.keys(fields).length === 0) gone.push(id);
      else listed.push({ ...fields, id });
    });
    if (gone.length > 0) await store.command('zrem', this.#keys.sessions, ...gone);
    return listed;
  }

  #scheduleWrite(session: LiveSession): void {
    const isUrgent = session.stored && session.state.accepted <= 1;
    const delayMs = isUrgent ? FLUSH_DELAY_MS : LONG_FLUSH_DELAY_MS;
    const planned = this.#flushesByDelay.get(delayMs);
    if (planned !== undefined) {
      planned.sessions.add(session);
      return;
    }
    const sessions = new Set([session]);
    const timer = this.#clock.after(delayMs, () => {
      this.#flushesByDelay.delete(delayMs);
      for (const changed of sessions) this.#startWrite(changed);
    });
    this.#flushesByDelay.set(delayMs, { sessions, timer });
  }

  #startWrite(session: LiveSession): void {
    session.dirty = true;
    if (!session.writing && !session.ended) void this.#writeWhileDirty(session);
  }

  async #writeWhileDirty(session: LiveSession): Promise<void> {
    assert(!session.writing, 'a session has at most one pending write');
    session.writing = true;
    try {
      while (session.dirty && !session.ended && this.#calls.advisory.up) {
        session.stored = true;
        session.dirty = false;
        await this.#storeSession(session);
      }
    } catch (error) {
      session.indexed = false;
      this.#log.debug('Failed to store a session', { id: session.id, reason: reasonOf(error) });
    } finally {
      session.writing = false;
      if (session.ended) void this.#deleteFromStore(session);
    }
  }

  async #storeSession(session: LiveSession): Promise<void> {
    const fields: (string | number)[] = [this.#ttlMs];
    for (const [name, value] of Object.entries(session.state)) {
      fields.push(toSnakeCase(name), String(value));
    }
    const store = this.#calls.advisory;
    const writes = [store.script(putSession, [this.#keys.session(session.id)], fields)];
    if (!session.indexed) {
      session.indexed = true;
      const expiry = this.#clock.now() + this.#ttlMs;
      writes.push(store.command('zadd', this.#keys.sessions, expiry, session.id));
    }
    await Promise.all(writes);
  }

  #endSession(session: LiveSession): void {
    if (!this.#openSessions.delete(session)) return;
    session.ended = true;
    // A pending write would create the session again; #writeWhileDirty() removes it afterwards.
    if (!session.writing) void this.#deleteFromStore(session);
  }

  async #deleteFromStore({ id, stored, writing }: LiveSession): Promise<void> {
    assert(!writing, 'a pending write would create the session again');
    if (!stored) return;
    const store = this.#calls.owedFor(this.#ttlMs);
    try {
      await Promise.all([
        store.command('del', this.#keys.session(id)),
        store.command('zrem', this.#keys.sessions, id),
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
