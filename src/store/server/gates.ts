// The reasons for which a command waits before it is dispatched. The gates are independent: opening
// one never opens another. A connection that a gate releases passes all gates again.

import type { Clock, Timer } from '../../platform/time/clock.js';
import type { Activity, ClientMetadata } from './client-state.js';
import { SAMPLE_INTERVAL_MS } from './monitoring/instruments.js';

export type GateName =
  /** The node is loading its data (connection/dispatch/loading.ts). */
  | 'loading'
  /** The command's slot is being handed over (connection/dispatch/undecided-slots.ts). */
  | 'migration'
  /** The age of the local data is being measured (connection/dispatch/local-reads.ts). */
  | 'staleness'
  /** The leader is passing leadership on (connection/lifecycle/handover-hold.ts). */
  | 'handover'
  /** No pop may start; see SHUTDOWN_GATE. */
  | 'shutdown'
  /** The node is stopping, and closes the connection instead (lifecycle/quiesce.ts). */
  | 'drain'
  /** CLIENT PAUSE (commands/pause.ts). */
  | 'pause'
  /** The client has left during a pause. This gate never opens (connection/session.ts). */
  | 'abandoned'
  /** Writes outrun eviction or a snapshot (eviction/write-backpressure.ts). */
  | 'memory';

export interface GatedCommand {
  /** Lower case; a subcommand is `parent|child`. */
  readonly name: string;
  readonly isPop: boolean;
  readonly usesData: boolean;
}

export interface GatedClient {
  /** True if the command belongs to a pipeline or MULTI that has already begun. */
  readonly continuesPipeline: boolean;
  readonly isWatching: boolean;
  readonly activity: Readonly<Activity>;
  readonly metadata: Readonly<ClientMetadata>;
  readonly isInProcess: boolean;
}

/** A gate that holds some kinds of commands on all connections. */
export interface Gate {
  readonly name: GateName;
  /** When the gate opens by itself, in monotonic ms. The gate may extend it. */
  readonly until: number;
  holds(command: GatedCommand, mayWrite: boolean, client?: GatedClient): boolean;
}

/**
 * A load balancer cuts a node's connections soon after its port closes, and a popped element is
 * lost if its reply is cut. A begun pipeline or transaction finishes (lifecycle/quiesce.ts).
 */
export const SHUTDOWN_GATE: Gate = {
  name: 'shutdown',
  until: Number.POSITIVE_INFINITY,
  holds: ({ isPop }, _mayWrite, client) =>
    isPop && !client?.continuesPipeline && !client?.isWatching,
};

export interface GateEvents {
  /** Dispatches the commands that wait at this gate again. */
  release(name: GateName): void;
  onChange(name: GateName, isClosed: boolean): void;
}

export class Gates {
  readonly #clock: Clock;
  readonly #events: GateEvents;
  #closed: readonly Gate[] = [];
  #timer: Timer | null = null;

  constructor(clock: Clock, events: GateEvents) {
    this.#clock = clock;
    this.#events = events;
  }

  get areOpen(): boolean {
    return this.#closed.length === 0;
  }

  /** The gate with this name, if it is closed. */
  find(name: GateName): Gate | undefined {
    return this.#closed.find((gate) => gate.name === name);
  }

  /** The first closed gate that holds this command; null if there is none. */
  holding(command: GatedCommand, mayWrite: boolean, client?: GatedClient): GateName | null {
    for (const gate of this.#closed) {
      const holds = gate.holds(command, mayWrite, client);
      if (holds && this.#clock.monotonic() < gate.until) return gate.name;
    }
    return null;
  }

  /** Replaces the gate with the same name. */
  close(gate: Gate): void {
    this.#closed = [...this.#closed.filter(({ name }) => name !== gate.name), gate];
    this.#events.onChange(gate.name, true);
    this.armTimer();
  }

  open(name: GateName): void {
    this.#closed = this.#closed.filter((gate) => gate.name !== name);
    this.#events.onChange(name, false);
    this.recheck(name);
  }

  /** Call when commands that wait at this gate may be able to pass. */
  recheck(name: GateName): void {
    this.#events.release(name);
  }

  /** Call at each sample. Sets a timer if a gate expires before the next one. */
  armTimer(): void {
    this.stop();
    const msLeft = Math.min(...this.#closed.map(({ until }) => until)) - this.#clock.monotonic();
    if (msLeft > SAMPLE_INTERVAL_MS) return;
    this.#timer = this.#clock.after(Math.max(1, Math.ceil(msLeft)), () => {
      for (const { name, until } of this.#closed) {
        if (until <= this.#clock.monotonic()) this.open(name);
      }
      this.armTimer();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
