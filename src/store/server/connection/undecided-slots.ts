// Several groups share the keys: requests, and replies to writes that were refused, which wait
// until it is known which group owns a slot. That takes some milliseconds, unless a group has no
// leader.

import { formatEndpoint } from '../../../config/endpoint.js';
import type { Timer } from '../../../platform/clock.js';
import type { Undecided } from '../../machine/sharding/slots.js';
import { ErrorReply } from '../../resp/reply.js';
import { type Connected, reachedBy } from '../instruments/client-port.js';
import type { Server } from '../server.js';

/** Then clients are told to try again. */
const PATIENCE_MS = 5000;

interface Waiting {
  readonly refused: Undecided;
  readonly answer: (error: ErrorReply) => void;
}

export class UndecidedSlots {
  readonly #server: Server;
  #waiting: Waiting[] = [];
  /** Monotonic ms; null while nothing is undecided. */
  #since: number | null = null;
  #timer: Timer | null = null;
  #looksSoon = false;

  constructor(server: Server) {
    this.#server = server;
    // Not while an entry is applied.
    server.group.machine.slots.onChange(() => {
      if (this.#looksSoon) return;
      this.#looksSoon = true;
      server.clock.endOfTurn(() => this.#look());
    });
  }

  get mayWait(): boolean {
    return this.#since === null || this.#server.clock.monotonic() - this.#since < PATIENCE_MS;
  }

  /** The write was not executed, and never is: its client is told where the slot is then. */
  answerLater(refused: Undecided, answer: (error: ErrorReply) => void): void {
    this.#waiting.push({ refused, answer });
    if (!this.#server.group.machine.slots.isUndecided) this.#look();
  }

  /** What a client is told who came by TLS: MOVED names the port for TLS. */
  errorFor(client: Connected, error: ErrorReply): ErrorReply {
    const { settings, group } = this.#server;
    const { map } = group.machine.slots;
    if (map === null || error.code !== 'MOVED') return error;
    const slot = Number(error.text.split(' ')[1]);
    const member = map.groups.get(map.ownerOf(slot))?.members[0];
    if (member === undefined) return error;
    return new ErrorReply(`MOVED ${slot} ${formatEndpoint(reachedBy(client, settings, member))}`);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #look(): void {
    this.#looksSoon = false;
    const { clock, group, gate } = this.#server;
    const { slots } = group.machine;
    if (!slots.isUndecided) {
      this.#timer?.cancel();
      this.#since = null;
    } else if (this.#since === null) {
      this.#since = clock.monotonic();
      this.#timer = clock.after(PATIENCE_MS, () => this.#look());
    }
    const isOver = !this.mayWait;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const each of waiting) {
      const { slot } = each.refused;
      const isOpen = slot < 0 ? slots.isUndecided : slots.isFrozen(slot) || slots.isArriving(slot);
      if (isOpen && !isOver) this.#waiting.push(each);
      else each.answer((slot < 0 ? null : slots.refusalOf(slot, false)) ?? each.refused);
    }
    // Commands that wait are dispatched again.
    this.#server.setGate(gate);
  }
}
