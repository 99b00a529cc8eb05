// Publishes cluster events as server-sent events (SSE). A new stream starts with the recent events.
// Slow readers are disconnected.

import { HttpError, type HttpStream } from '../platform/http/http.js';
import type { Timer } from '../platform/time/clock.js';
import type { Server } from '../store/server/server.js';
import type { ApiMember, AuditAction } from './api-types.js';
import type { Audit } from './audit.js';
import { withoutKeyName } from './key-actions.js';
import { membersOf } from './member-view.js';

/** Event payloads by name. `emit` adds `time`, a Unix time in ms. */
interface EventData {
  /** `leader` is empty if there is no leader. */
  readonly leader: { readonly leader: string; readonly term: number };
  /** A member is new, or its state or role has changed. */
  readonly member: ApiMember | { readonly id: string; readonly status: 'removed' };
  /** A snapshot started or finished on this node. */
  readonly snapshot: { readonly node: string; readonly running: boolean; readonly ok: boolean };
  /** An entry of the audit log. */
  readonly action: AuditAction;
}

const TICK_MS = 500;
/** A longer gap between ticks means that this node stalled, so its view of its peers is stale. */
const STALL_MS = 1000;
/** Proxies close idle connections, often after a minute. */
const TICKS_PER_HEARTBEAT = 30;
const RECENT_EVENTS_MAX = 100;
const STREAMS_MAX = 400;
const UNREAD_BYTES_MAX = 64 * 1024;

interface Subscriber {
  readonly to: HttpStream;
  /** Whether the client may read the audit log. Rechecked for each action. */
  readonly seesActions: () => boolean;
}

interface Event {
  readonly name: keyof EventData;
  readonly text: string;
}

export class Events {
  readonly #server: Server;
  readonly #audit: Audit;
  readonly #timer: Timer;
  readonly #subscribers = new Set<Subscriber>();
  readonly #recentEvents: Event[] = [];
  readonly #lastSeenMembers = new Map<string, ApiMember>();
  #lastSnapshotState: string;
  #lastAuditId: string;
  #ticks = 0;
  /** Monotonic ms. */
  #lastTickAt: number;

  constructor(server: Server, audit: Audit) {
    this.#server = server;
    this.#audit = audit;
    this.#lastAuditId = audit.lastId;
    for (const member of membersOf(server)) this.#lastSeenMembers.set(member.id, member);
    this.#lastSnapshotState = this.#snapshotState();
    server.topology.onLeader((leader) => {
      this.emit('leader', { leader: leader?.id ?? '', term: server.group.status().term });
    });
    this.#lastTickAt = server.clock.monotonic();
    this.#timer = server.clock.every(TICK_MS, () => this.#tick());
  }

  emit<Name extends keyof EventData>(name: Name, data: EventData[Name]): void {
    const time = this.#server.clock.now();
    const event = { name, text: `event: ${name}\ndata: ${JSON.stringify({ time, ...data })}\n\n` };
    this.#recentEvents.push(event);
    if (this.#recentEvents.length > RECENT_EVENTS_MAX) this.#recentEvents.shift();
    for (const stream of this.#subscribers) if (mayReceive(stream, event)) send(stream, event.text);
  }

  /** Returns a streaming response body. Throws an HttpError if too many streams are open. */
  open(seesActions: Subscriber['seesActions']): (to: HttpStream) => void {
    if (this.#subscribers.size >= STREAMS_MAX) {
      throw new HttpError(503, `this node has ${STREAMS_MAX} event streams; use another node`);
    }
    return (to) => this.#subscribe({ seesActions, to });
  }

  close(): void {
    this.#timer.cancel();
    for (const { to } of this.#subscribers) to.end();
  }

  #subscribe(stream: Subscriber): void {
    this.#subscribers.add(stream);
    stream.to.onClose(() => this.#subscribers.delete(stream));
    const recent = this.#recentEvents.filter((event) => mayReceive(stream, event));
    stream.to.write(`retry: 1000\n\n${recent.map(({ text }) => text).join('')}`);
  }

  #tick(): void {
    const now = this.#server.clock.monotonic();
    if (now - this.#lastTickAt < STALL_MS) this.#emitMemberChanges();
    this.#lastTickAt = now;
    const snapshot = this.#snapshotState();
    if (snapshot !== this.#lastSnapshotState) {
      this.#lastSnapshotState = snapshot;
      const { snapshotRunning: running, lastSnapshotOk: ok } = this.#server.group.persistence();
      this.emit('snapshot', { node: this.#server.group.status().nodeId, running, ok });
    }
    if (this.#audit.lastId !== this.#lastAuditId) this.#emitActions();
    if (++this.#ticks % TICKS_PER_HEARTBEAT !== 0) return;
    for (const stream of this.#subscribers) send(stream, ':\n\n');
  }

  #snapshotState(): string {
    const { snapshotRunning, lastSnapshotAt, lastSnapshotOk } = this.#server.group.persistence();
    return `${snapshotRunning} ${lastSnapshotAt} ${lastSnapshotOk}`;
  }

  #emitMemberChanges(): void {
    const current = membersOf(this.#server);
    for (const member of current) {
      const before = this.#lastSeenMembers.get(member.id);
      this.#lastSeenMembers.set(member.id, member);
      if (before?.status === member.status && before.role === member.role) continue;
      this.emit('member', member);
    }
    for (const id of this.#lastSeenMembers.keys()) {
      if (current.some((member) => member.id === id)) continue;
      this.#lastSeenMembers.delete(id);
      this.emit('member', { id, status: 'removed' });
    }
  }

  #emitActions(): void {
    for (const action of this.#audit.after(this.#lastAuditId, RECENT_EVENTS_MAX)) {
      // All subscribers get the same text, whichever keys they may read.
      this.emit('action', withoutKeyName(action));
    }
    this.#lastAuditId = this.#audit.lastId;
  }
}

function mayReceive({ seesActions }: Subscriber, { name }: Event): boolean {
  return name !== 'action' || seesActions();
}

function send({ to }: Subscriber, text: string): void {
  if (to.pendingBytes > UNREAD_BYTES_MAX) to.destroy();
  else to.write(text);
}
