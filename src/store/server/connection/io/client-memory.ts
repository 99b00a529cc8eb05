// Enforces maxmemory-clients, the limit on all client buffers. Above it, the largest clients are
// disconnected, except those with CLIENT NO-EVICT. Queued input alone does not trigger this,
// because a connection may buffer only as much as is still free.
//
// Enough memory for the largest pipeline is set aside, and one connection at a time may use it
// (pipeline-priority.ts). A pipeline that can finish alone can therefore finish beside others.

import { replyBytesMax } from '../../../commands/memory-budget.js';
import {
  clientBudgetBytes,
  clientMemoryLimit,
  effectiveClientMemoryLimit,
} from '../../info/memory-limit.js';
import type { Session, SessionServer } from '../session.js';
import { HOLD } from './backpressure.js';
import { PipelinePriority, SMALL_INPUT_BYTES } from './pipeline-priority.js';

/** Buffer sizes are summed after this much network traffic. */
const CHECK_INTERVAL_BYTES = 8 * 1024 * 1024;
/** Caps on queued input: in general, and for an unauthenticated client. */
const QUEUED_BYTES_MAX = 1024 * 1024 * 1024;
const UNAUTHENTICATED_BYTES_MAX = 1024 * 1024;
/** Queued input leaves this share of maxmemory-clients free, for replies and garbage. */
const RESERVED_SHARE = 1 / 4;
/** Above this share of maxmemory-clients, connections queue fewer replies (output.ts). */
const SCARCE_SHARE = 1 / 4;
/** Any client that lags may hold this much, so it is never closed for another's pipeline. */
const ORDINARY_BYTES_MAX = 2 * 1024 * 1024;

export class ClientMemory {
  readonly #server: SessionServer;
  readonly #priority = new PipelinePriority<Session>();
  /** While the pipeline with priority is out of room, the clients whose memory it waits for. */
  readonly #obstacles = new Set<Session>();
  /** Bytes received and sent at the last check. */
  #trafficAtCheck = 0;
  /** The last sum of all buffers, and the traffic counter at that time. */
  #usedBytes = 0;
  #trafficAtSum = 0;

  constructor(server: SessionServer) {
    this.#server = server;
  }

  /** To be called at the end of each turn. */
  endTurn(): void {
    this.#priority.releaseIfFinished();
    const traffic = this.#trafficBytes;
    if (Math.abs(traffic - this.#trafficAtCheck) < CHECK_INTERVAL_BYTES) return;
    this.#trafficAtCheck = traffic;
    this.check();
  }

  get #limitBytes(): number {
    return effectiveClientMemoryLimit(this.#server);
  }

  get #largestReplyBytes(): number {
    const { group, settings } = this.#server;
    return Math.min(clientMemoryLimit(settings.values), replyBytesMax(group.capacities.own));
  }

  get #trafficBytes(): number {
    const { bytesIn, bytesOut } = this.#server.stats;
    return bytesIn + bytesOut;
  }

  /** True if all buffers together use more than SCARCE_SHARE of the limit. */
  get isScarce(): boolean {
    return !this.#isUsageBelow(SCARCE_SHARE * this.#limitBytes, this.#limitBytes / 32);
  }

  /** The limit from which the limits on queued input are derived. */
  get #queueLimitBytes(): number {
    return Math.min(this.#limitBytes, QUEUED_BYTES_MAX, clientBudgetBytes(this.#server));
  }

  /** The most input that one connection may buffer. */
  get #pipelineBytesMax(): number {
    return this.#queueLimitBytes / 2;
  }

  /** No input is buffered while all buffers together use this much. */
  get #usedBytesMax(): number {
    return Math.min(this.#queueLimitBytes, (1 - RESERVED_SHARE) * this.#limitBytes);
  }

  #isFull({ auth, inputBytes }: Session): boolean {
    if (!auth.isAuthenticated && inputBytes >= UNAUTHENTICATED_BYTES_MAX) return true;
    return inputBytes >= this.#pipelineBytesMax;
  }

  /** True if the connection may buffer more input. It may get priority for that. */
  hasRoomFor(session: Session): boolean {
    if (this.#isFull(session)) return false;
    const { auth, backpressure, inputBytes } = session;
    const usedMax = this.#usedBytesMax;
    const tolerance = this.#queueLimitBytes / 32;
    // The node reads a little input, and that of a handover, to see whether the client has left.
    const isPaused = backpressure.gate === 'pause';
    if (inputBytes >= SMALL_INPUT_BYTES && (isPaused || !backpressure.isHeld(HOLD.GATE))) {
      const { holder } = this.#priority;
      const setAside = Math.max(0, this.#pipelineBytesMax - (holder?.inputBytes ?? 0)) + tolerance;
      // A buffer may grow only to the size of what is unused, which leaves room for later clients.
      const sharedMax = usedMax - setAside - inputBytes;
      if (session !== holder && this.#isUsageBelow(sharedMax, tolerance)) return true;
      // Input behind a blocking command may wait forever, so it gets no priority.
      const mayHavePriority =
        auth.isAuthenticated && (isPaused || backpressure.isHeld(HOLD.OUTPUT));
      if (!mayHavePriority || !this.#priority.request(session)) return false;
    }
    return this.#isUsageBelow(usedMax, tolerance);
  }

  /** True if a pipeline cannot continue until this client reads. Others merely wait their turn. */
  mustRead(session: Session): boolean {
    return this.#obstacles.has(session) || (session.isOutOfRoom && this.#isFull(session));
  }

  /** To be called once a second. `now`: ms since 1970. */
  checkPipelines(now: number): void {
    this.#priority.check(now, this.#pipelineBytesMax);
    const { holder } = this.#priority;
    this.#obstacles.clear();
    if (holder === null || !holder.isOutOfRoom || this.#isFull(holder)) return;
    let lacking = this.#pipelineBytesMax - holder.inputBytes;
    for (const client of this.#largeNonReaders(holder)) {
      if (lacking <= 0) break;
      this.#obstacles.add(client);
      lacking -= client.memory;
    }
    if (this.#obstacles.size === 0) this.#obstacles.add(holder);
  }

  /** The clients with unread replies, except those that only wait their turn. Largest first. */
  #largeNonReaders(holder: Session): Session[] {
    const waitingBytesMax = (this.#usedBytesMax - this.#pipelineBytesMax) / 2;
    return [...this.#server.clients.values()]
      .filter((client) => client !== holder && !client.metadata.noEvict && !client.isReplica)
      .filter(({ backpressure }) => backpressure.isHeld(HOLD.OUTPUT))
      .filter(({ memory }) => memory > ORDINARY_BYTES_MAX)
      .filter(({ memory, isOutOfRoom }) => !isOutOfRoom || memory > waitingBytesMax)
      .sort((a, b) => b.memory - a.memory);
  }

  /** Sums the buffers again only after more than `toleranceBytes` of traffic. */
  #isUsageBelow(usedMax: number, toleranceBytes: number): boolean {
    // At worst, all traffic since the last count is still buffered.
    const since = Math.abs(this.#trafficBytes - this.#trafficAtSum);
    if (this.#usedBytes + since < usedMax) return true;
    if (since > toleranceBytes) this.#sumBuffers();
    return this.#usedBytes < usedMax;
  }

  #sumBuffers(): void {
    this.#usedBytes = 0;
    for (const { memory } of this.#server.clients.values()) this.#usedBytes += memory;
    this.#trafficAtSum = this.#trafficBytes;
  }

  check(): void {
    const { clients, stats, warn } = this.#server;
    const limit = this.#limitBytes;
    this.#sumBuffers();
    if (this.#usedBytes <= limit) return;
    const evictable = [...clients.values()].filter(({ metadata }) => !metadata.noEvict);
    let excess = evictable.reduce((sum, { memory }) => sum + memory, -limit);
    if (excess <= 0) return;
    evictable.sort((a, b) => b.memory - a.memory);
    // The store admits a reply that is somewhat larger than the budget, so one such reply may stay.
    if (evictable[0]!.memory > limit / 2 && limit + excess <= this.#largestReplyBytes) return;
    const evicted = stats.clientsEvicted;
    for (const client of evictable) {
      if (excess <= 0) break;
      excess -= client.memory;
      stats.clientsEvicted++;
      client.close('now');
    }
    const count = stats.clientsEvicted - evicted;
    warn(`maxmemory-clients is exceeded: closed ${count} clients with the largest buffers`);
  }
}
