// Enforces maxmemory-clients, the limit on all client buffers. Above it, the largest clients are
// disconnected, except those with CLIENT NO-EVICT. Queued input alone does not trigger this,
// because a connection may buffer only as much as is still free.

import type { AtlasValues } from '../../settings/atlas-settings.js';
import type { Session, SessionServer } from './session.js';

/** Buffer sizes are summed after this much network traffic. */
const CHECK_BYTES = 8 * 1024 * 1024;
/** Caps on queued input: in general, and for an unauthenticated client. */
const WAITING_MAX = 1024 * 1024 * 1024;
const UNAUTHENTICATED_MAX = 1024 * 1024;

export class ClientMemory {
  readonly #server: SessionServer;
  /** Bytes received and sent at the last check. */
  #checkedAt = 0;
  /** The last sum of all buffers, and the traffic counter at that time. */
  #used = 0;
  #countedAt = 0;

  constructor(server: SessionServer) {
    this.#server = server;
  }

  /** To be called at the end of each turn. */
  endTurn(): void {
    const traffic = this.#traffic;
    if (Math.abs(traffic - this.#checkedAt) < CHECK_BYTES) return;
    this.#checkedAt = traffic;
    this.check();
  }

  /** The memory that this node can spare for client buffers; always enough for one command. */
  get #affordable(): number {
    const { group, settings } = this.#server;
    return Math.max(group.capacities.own, 2 * settings.values.clientQueryBufferLimit);
  }

  get #limit(): number {
    const configured = clientMemoryLimit(this.#server.settings.values);
    return Number.isFinite(configured) ? Math.min(configured, this.#affordable) : configured;
  }

  get #traffic(): number {
    const { bytesIn, bytesOut } = this.#server.stats;
    return bytesIn + bytesOut;
  }

  /** True if the connection may buffer more input. */
  hasRoomFor({ authenticated, inputBytes }: Session): boolean {
    if (!authenticated && inputBytes >= UNAUTHENTICATED_MAX) return false;
    const limit = Math.min(this.#limit, WAITING_MAX, this.#affordable / 2);
    // At worst, all traffic since the last count is still buffered.
    const since = Math.abs(this.#traffic - this.#countedAt);
    if (inputBytes + this.#used + since < limit) return true;
    if (since > limit / 32) this.#count();
    return inputBytes + this.#used < limit;
  }

  #count(): void {
    this.#used = 0;
    for (const { memory } of this.#server.clients.values()) this.#used += memory;
    this.#countedAt = this.#traffic;
  }

  check(): void {
    const { clients, stats, warn } = this.#server;
    const limit = this.#limit;
    this.#count();
    if (this.#used <= limit) return;
    const evictable = [...clients.values()].filter(({ noEvict }) => !noEvict);
    let excess = evictable.reduce((sum, { memory }) => sum + memory, -limit);
    if (excess <= 0) return;
    const evicted = stats.clientsEvicted;
    for (const client of evictable.sort((a, b) => b.memory - a.memory)) {
      if (excess <= 0) break;
      excess -= client.memory;
      stats.clientsEvicted++;
      client.close('now');
    }
    const count = stats.clientsEvicted - evicted;
    warn(`maxmemory-clients is exceeded: closed ${count} clients with the largest buffers`);
  }
}

/** In bytes; Infinity for no limit. */
export function clientMemoryLimit({ maxmemoryClients: limit, maxmemory }: AtlasValues): number {
  const bytes = limit >= 0 ? limit : Math.floor((maxmemory * -limit) / 100);
  return bytes === 0 ? Number.POSITIVE_INFINITY : bytes;
}
