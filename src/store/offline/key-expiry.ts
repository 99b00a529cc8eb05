// Reconstructs when a key or its hash fields expired. Expiry is not logged, so the key's commands
// are replayed at their logged times on an otherwise empty state machine.

import type { LogRecord } from '../base/log-entry.js';
import type { EventName, KeyspaceListener } from '../keyspace/events.js';
import { NODE } from '../machine/acl/users.js';
import { DISCARD_RESULTS, type Machine } from '../machine/machine.js';
import { buildPayload } from '../machine/payload.js';
import { encodeCommand } from '../resp/request.js';

export interface KeyEvent {
  /** The entry's index, and its Unix time in ms. */
  readonly index: number;
  readonly time: number;
  readonly db: number;
  /** Empty for internal writes, such as evictions. */
  readonly user: string;
  /** The command as latin1 strings. An expiry is `expired KEY` or `hexpired KEY FIELD`. */
  readonly command: readonly string[];
}

/** A command to replay: it touches the key, or loads a script that later commands may call. */
export interface Step extends Pick<LogRecord, 'seed' | 'outOfMemory'> {
  readonly event: KeyEvent;
  readonly isAboutKey: boolean;
}

/** Maps log indexes to timestamps. */
export class EntryTimes {
  #firstIndex = 0;
  readonly #times: number[] = [];

  /** A repeated index overwrites the tail. Gaps between backups get the last known time. */
  add({ index, time }: LogRecord): void {
    if (this.#times.length === 0 || index < this.#firstIndex) this.#firstIndex = index;
    const before = index - this.#firstIndex;
    if (before < this.#times.length) this.#times.length = before;
    while (this.#times.length < before) this.#times.push(this.last);
    this.#times.push(time);
  }

  get first(): number {
    return this.#firstIndex;
  }

  get last(): number {
    return this.#times.at(-1) ?? 0;
  }

  /** Returns the index of the first entry at or after `time`. */
  entryAt(time: number): number {
    let low = 0;
    let high = this.#times.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#times[middle]! < time) low = middle + 1;
      else high = middle;
    }
    return this.#firstIndex + low;
  }
}

/** These commands imply that the key exists, even if it was created before the log starts. */
const TTL_COMMANDS = /^(?:p?expire(?:at)?|getex)$/i;

export class KeyReplay implements KeyspaceListener {
  readonly #machine: Machine;
  readonly #key: string;
  readonly #times: EntryTimes;
  readonly #events: KeyEvent[] = [];
  #seq = 0;

  constructor(machine: Machine, key: string, times: EntryTimes) {
    this.#machine = machine;
    this.#key = key;
    this.#times = times;
    machine.keyspace.addListener(this);
    machine.keyspace.onFieldExpired = (db, of, field) =>
      this.#recordExpiry(db, 'hexpired', of, field);
  }

  /** Returns the key's commands and the resulting expiry events, in order. */
  run(steps: readonly Step[]): readonly KeyEvent[] {
    const first = steps.find(({ isAboutKey }) => isAboutKey);
    for (const step of steps) {
      const { event, isAboutKey } = step;
      this.#advanceTime(event.time);
      if (step === first && this.#times.first > 1 && TTL_COMMANDS.test(event.command[0]!)) {
        this.#replayCommand({ ...step, event: { ...event, command: ['SET', this.#key, ''] } });
      }
      if (isAboutKey) this.#events.push(event);
      this.#replayCommand(step);
    }
    this.#advanceTime(this.#times.last);
    return this.#events;
  }

  keyChanged(db: number, key: string, event: EventName): void {
    if (event === 'expired') this.#recordExpiry(db, event, key);
  }

  databaseChanged(): void {}

  #recordExpiry(db: number, ...command: readonly [EventName, key: string, field?: string]): void {
    if (command[1] !== this.#key) return;
    const { time } = this.#machine;
    const words = command.map(String);
    this.#events.push({ index: this.#times.entryAt(time), time, db, user: '', command: words });
  }

  /** Advances to `time`, stopping at each expiry deadline on the way. */
  #advanceTime(time: number): void {
    const { keyspace } = this.#machine;
    for (let at = keyspace.nextDeadline(); at <= time; at = keyspace.nextDeadline()) {
      this.#applyRecord({ kind: 'tick', time: at, seed: 0, outOfMemory: false });
    }
  }

  #replayCommand({ event: { time, db, command }, seed, outOfMemory }: Step): void {
    const chunk = encodeCommand(command);
    const write = { chunk, start: 0, end: chunk.length, db, endDb: db, watchIndex: 0, user: NODE };
    const { runs, payload } = buildPayload([write], ++this.#seq);
    const origin = { node: 'log', incarnation: 1 };
    const own = runs.map((run) => ({ ...run, ...origin }));
    this.#applyRecord({ kind: 'batch', time, seed, outOfMemory, runs: own, payload });
  }

  #applyRecord(
    record: Omit<LogRecord, 'index' | 'term' | 'runs' | 'payload'> & Partial<LogRecord>,
  ): void {
    const { appliedIndex, appliedTerm: term } = this.#machine;
    const rest = { runs: [], payload: Buffer.alloc(0), ...record };
    this.#machine.apply({ index: appliedIndex + 1, term, ...rest }, DISCARD_RESULTS);
  }
}
