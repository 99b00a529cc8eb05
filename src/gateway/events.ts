// Publishes cluster events as server-sent events (SSE). A new stream starts with the recent events.
// Slow readers are disconnected.

import type { Timer } from '../platform/clock.js';
import { HttpError, type HttpStream } from '../platform/http.js';
import type { Server } from '../store/server/server.js';
import type { ApiMember } from './api-types.js';
import type { Audit, AuditAction } from './audit.js';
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
const TICKS_TO_HEARTBEAT = 30;
const RECENT_MAX = 100;
const STREAMS_MAX = 400;
/** Bytes that a client may leave unread. */
const PENDING_MAX = 64 * 1024;

interface Stream {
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
  readonly #streams = new Set<Stream>();
  readonly #recent: Event[] = [];
  readonly #members = new Map<string, ApiMember>();
  #snapshot: string;
  #lastAction: string;
  #ticks = 0;
  /** Monotonic ms. */
  #tickedAt: number;

  constructor(server: Server, audit: Audit) {
    this.#server = server;
    this.#audit = audit;
    this.#lastAction = audit.lastId;
    for (const member of membersOf(server)) this.#members.set(member.id, member);
    this.#snapshot = this.#snapshotState();
    server.topology.onLeader((leader) => {
      this.emit('leader', { leader: leader?.id ?? '', term: server.group.status().term });
    });
    this.#tickedAt = server.clock.monotonic();
    this.#timer = server.clock.every(TICK_MS, () => this.#tick());
  }

  emit<Name extends keyof EventData>(name: Name, data: EventData[Name]): void {
    const time = this.#server.clock.now();
    const event = { name, text: `event: ${name}\ndata: ${JSON.stringify({ time, ...data })}\n\n` };
    this.#recent.push(event);
    if (this.#recent.length > RECENT_MAX) this.#recent.shift();
    for (const stream of this.#streams) if (mayReceive(stream, event)) send(stream, event.text);
  }

  /** Returns a streaming response body. Throws an HttpError if too many streams are open. */
  open(seesActions: Stream['seesActions']): (to: HttpStream) => void {
    if (this.#streams.size >= STREAMS_MAX) {
      throw new HttpError(503, `this node has ${STREAMS_MAX} event streams; use another node`);
    }
    return (to) => this.#add({ seesActions, to });
  }

  close(): void {
    this.#timer.cancel();
    for (const { to } of this.#streams) to.end();
  }

  #add(stream: Stream): void {
    this.#streams.add(stream);
    stream.to.onClose(() => this.#streams.delete(stream));
    const recent = this.#recent.filter((event) => mayReceive(stream, event));
    stream.to.write(`retry: 1000\n\n${recent.map(({ text }) => text).join('')}`);
  }

  #tick(): void {
    const now = this.#server.clock.monotonic();
    if (now - this.#tickedAt < STALL_MS) this.#compareMembers();
    this.#tickedAt = now;
    const snapshot = this.#snapshotState();
    if (snapshot !== this.#snapshot) {
      this.#snapshot = snapshot;
      const { snapshotRunning: running, lastSnapshotOk: ok } = this.#server.group.persistence();
      this.emit('snapshot', { node: this.#server.group.status().nodeId, running, ok });
    }
    if (this.#audit.lastId !== this.#lastAction) this.#emitActions();
    if (++this.#ticks % TICKS_TO_HEARTBEAT !== 0) return;
    for (const stream of this.#streams) send(stream, ':\n\n');
  }

  #snapshotState(): string {
    const { snapshotRunning, lastSnapshotAt, lastSnapshotOk } = this.#server.group.persistence();
    return `${snapshotRunning} ${lastSnapshotAt} ${lastSnapshotOk}`;
  }

  #compareMembers(): void {
    const current = membersOf(this.#server);
    for (const member of current) {
      const before = this.#members.get(member.id);
      this.#members.set(member.id, member);
      if (before?.status === member.status && before.role === member.role) continue;
      this.emit('member', member);
    }
    for (const id of this.#members.keys()) {
      if (current.some((member) => member.id === id)) continue;
      this.#members.delete(id);
      this.emit('member', { id, status: 'removed' });
    }
  }

  #emitActions(): void {
    for (const action of this.#audit.after(this.#lastAction, RECENT_MAX)) {
      this.emit('action', action);
    }
    this.#lastAction = this.#audit.lastId;
  }
}

function mayReceive({ seesActions }: Stream, { name }: Event): boolean {
  return name !== 'action' || seesActions();
}

function send({ to }: Stream, text: string): void {
  if (to.pendingBytes > PENDING_MAX) to.destroy();
  else to.write(text);
}
