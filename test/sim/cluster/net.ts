// The simulated network: hosts, the paths between them, and listeners. As with TCP, bytes arrive
// complete and in order, or the connection breaks. Data sent on a cut path waits, as lost segments
// are retransmitted, until the sender gives up. connection.ts has the two ends of a connection.

import type { Connection, Listener, Net } from '../../../src/platform/network/net.js';
import type { Rng } from '../../../src/store/base/rng.js';
import { CLIENT_SUBNET, SimConnection } from './connection.js';
import type { Actor, Events } from './events.js';

export interface NetOptions {
  /** Latency between hosts, microseconds. */
  readonly delayMin: number;
  readonly delayMax: number;
  /** One in this many deliveries is late, by up to `lateMax`; 0 for none. */
  readonly lateOneIn: number;
  readonly lateMax: number;
  /** Bandwidth per connection; Infinity for no limit. */
  readonly bytesPerMs: number;
  /** Longest piece in which bytes are delivered; 0 for no limit. */
  readonly pieceMax: number;
  /** Microseconds until a sender gives up a connection whose path is cut. */
  readonly timeoutMicros: number;
}

interface ListenerEntry {
  readonly actor: Actor;
  readonly host: string;
  readonly halfOpen: boolean;
  readonly accept: (connection: Connection) => void;
}

/** Called with everything that one node sends to another. */
export type Tap = (from: string, to: string, port: number, bytes: Uint8Array) => void;

export class SimNet {
  readonly events: Events;
  readonly options: NetOptions;
  readonly rng: Rng;
  /** Disables late and fragmented deliveries. */
  calm = false;
  tap: Tap | null = null;
  readonly #listeners = new Map<string, ListenerEntry>();
  /** Ordered pairs "from>to" on which nothing is delivered. */
  readonly #cuts = new Set<string>();
  readonly #withoutPower = new Set<string>();
  /** By path: until when it is blocked, in microseconds. */
  readonly #clogs = new Map<string, number>();
  readonly #open = new Set<SimConnection>();
  /** Hosts that answer in place of the right one, by address and port. */
  readonly #misrouted = new Map<string, string>();
  #port = 40_000;

  constructor(events: Events, options: NetOptions, rng: Rng) {
    this.events = events;
    this.options = options;
    this.rng = rng;
  }

  /** The network as seen by one process on a host. */
  of(host: string, actor: Actor): Net {
    return {
      listen: async (at, accept) => {
        if (actor.alive) return this.#listen(host, actor, at, accept);
        return new Promise<Listener>(() => {});
      },
      connect: (to, opened) => this.#connect(host, actor, to, opened),
    };
  }

  /** Latency of something sent now, microseconds. */
  delay(): number {
    const { delayMin, delayMax, lateOneIn, lateMax } = this.options;
    const delay = delayMin + this.rng.below(delayMax - delayMin + 1);
    if (this.calm || lateOneIn === 0 || this.rng.below(lateOneIn) > 0) return delay;
    return delay + this.rng.below(lateMax);
  }

  /** A host without power does not even refuse connections. */
  setPower(host: string, on: boolean): void {
    if (!on) this.#withoutPower.add(host);
    else if (this.#withoutPower.delete(host)) {
      for (const connection of this.#open) connection.retransmit();
    }
  }

  /** Null if the path is open, otherwise microseconds to wait; Infinity if it is cut. */
  blocked(from: string, to: string): number | null {
    const path = `${from}>${to}`;
    if (this.#withoutPower.has(to) || this.#cuts.has(path)) return Number.POSITIVE_INFINITY;
    const until = this.#clogs.get(path);
    if (until === undefined) return null;
    if (until > this.events.now) return until - this.events.now;
    this.#clogs.delete(path);
    return null;
  }

  cut(from: string, to: string): void {
    this.#cuts.add(`${from}>${to}`);
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(`${from}>${to}`);
  }

  /** Data waiting on a reopened path is delivered after the next heal(). */
  setCut(from: string, to: string, cut: boolean): void {
    if (cut) this.cut(from, to);
    else this.#cuts.delete(`${from}>${to}`);
  }

  clog(from: string, to: string, microseconds: number): void {
    this.#clogs.set(`${from}>${to}`, this.events.now + microseconds);
  }

  /** Reopens all paths except those that `keep` selects. Waiting data is sent again soon. */
  heal(keep: (path: string) => boolean = () => false): void {
    this.#misrouted.clear();
    for (const path of [...this.#cuts]) if (!keep(path)) this.#cuts.delete(path);
    for (const path of [...this.#clogs.keys()]) if (!keep(path)) this.#clogs.delete(path);
    for (const connection of this.#open) connection.retransmit();
  }

  /** From now on another host answers at this address and port; null restores the right one. */
  misroute(address: string, port: number, to: string | null): void {
    if (to === null) this.#misrouted.delete(`${address}:${port}`);
    else this.#misrouted.set(`${address}:${port}`, to);
  }

  get cuts(): number {
    return this.#cuts.size;
  }

  /** The kernel closes the sockets of a process that ended. After a power cut nobody does. */
  processEnded(actor: Actor, silently: boolean): void {
    for (const [key, entry] of this.#listeners) {
      if (entry.actor === actor) this.#listeners.delete(key);
    }
    for (const connection of [...this.#open]) {
      if (connection.actor !== actor) continue;
      if (silently) connection.losePower();
      else connection.destroy();
      connection.other?.receiverGone();
    }
  }

  /** Breaks some connections between two hosts, like a router that lost its state. */
  reset(a: string, b: string, chance: () => boolean, dialedBy = ''): number {
    let count = 0;
    for (const connection of [...this.#open]) {
      const { host, otherHost } = connection;
      const between = (host === a && otherHost === b) || (host === b && otherHost === a);
      if (!between || !connection.dialed || !chance()) continue;
      if (dialedBy !== '' && dialedBy !== host) continue;
      count++;
      connection.break('ECONNRESET');
      connection.other?.break('ECONNRESET');
    }
    return count;
  }

  opened(connection: SimConnection): void {
    this.#open.add(connection);
  }

  closed(connection: SimConnection): void {
    this.#open.delete(connection);
  }

  #listen(
    host: string,
    actor: Actor,
    at: { host: string; port: number; halfOpen?: boolean },
    accept: (connection: Connection) => void,
  ): Listener {
    const key = `${host}:${at.port}`;
    const inUse: NodeJS.ErrnoException = new Error(`listen EADDRINUSE ${key}`);
    inUse.code = 'EADDRINUSE';
    if (this.#listeners.has(key)) throw inUse;
    const entry = { actor, host, halfOpen: at.halfOpen === true, accept };
    this.#listeners.set(key, entry);
    const close = async (): Promise<void> => {
      if (this.#listeners.get(key) === entry) this.#listeners.delete(key);
    };
    return { host: at.host, port: at.port, close };
  }

  #connect(
    host: string,
    actor: Actor,
    meant: { host: string; port: number },
    opened: () => void,
  ): Connection {
    const elsewhere = this.#misrouted.get(`${meant.host}:${meant.port}`);
    const to = { host: elsewhere ?? meant.host, port: meant.port };
    const local = `${host}:${this.#port++}`;
    const connection = new SimConnection(this, actor, local, `${to.host}:${to.port}`, true);
    const arrive = (): void => this.#arrive(connection, to, opened);
    this.events.schedule(this.delay(), this.events.world, arrive);
    return connection;
  }

  /** The SYN arrives, or has to be sent again. */
  #arrive(dialed: SimConnection, to: { host: string; port: number }, opened: () => void): void {
    if (dialed.closed) return;
    const { host } = dialed;
    if (this.blocked(host, to.host) !== null || this.blocked(to.host, host) !== null) {
      dialed.syns++;
      if (dialed.syns > 6) {
        dialed.break('ETIMEDOUT');
        return;
      }
      const again = (): void => this.#arrive(dialed, to, opened);
      this.events.schedule(200_000 * 2 ** dialed.syns, this.events.world, again);
      return;
    }
    const entry = this.#listeners.get(`${to.host}:${to.port}`);
    if (entry === undefined) {
      dialed.break('ECONNREFUSED');
      return;
    }
    const accepted = new SimConnection(this, entry.actor, dialed.remote, dialed.local, false);
    accepted.halfOpen = entry.halfOpen;
    accepted.other = dialed;
    dialed.other = accepted;
    const accept = this.events.schedule(0, entry.actor, () => {
      if (!accepted.closed) entry.accept(accepted);
    });
    accept.fromClient = host.startsWith(CLIENT_SUBNET);
    this.events.schedule(this.delay(), dialed.actor, () => {
      if (!dialed.closed) opened();
    });
  }
}
