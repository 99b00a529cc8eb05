// The logs of COMMANDLOG: the last commands that were slow, or had a large request or reply.
// SLOWLOG shows the first log. The number of entries, the number of their arguments and the length
// of each argument are bounded.

import { RingBuffer } from '../../../base/collections/ring-buffer.js';
import type { Settings } from '../settings/settings.js';

/** The settings of each log. */
const LOG_SETTINGS = {
  slow: { threshold: 'slowlogLogSlowerThan', maxLen: 'slowlogMaxLen' },
  'large-request': {
    threshold: 'commandlogRequestLargerThan',
    maxLen: 'commandlogLargeRequestMaxLen',
  },
  'large-reply': { threshold: 'commandlogReplyLargerThan', maxLen: 'commandlogLargeReplyMaxLen' },
} as const;

export type CommandLogType = keyof typeof LOG_SETTINGS;

export interface CommandLogEntry {
  readonly id: number;
  /** Seconds since 1970. */
  readonly time: number;
  /** Microseconds in the slow log, and bytes in the others. */
  readonly value: number;
  readonly args: readonly string[];
  readonly remote: string;
  readonly clientName: string;
  readonly user: string;
  readonly db: number;
}

/** Maximum number of arguments kept. If there are more, the last says how many were omitted. */
export const ARGS_MAX = 32;
export const ARG_LENGTH_MAX = 128;

export class CommandLog {
  readonly type: CommandLogType;
  readonly #settings: Settings;
  /** Newest last. */
  readonly #entries = new RingBuffer<CommandLogEntry>();
  #nextId = 0;

  constructor(settings: Settings, type: CommandLogType) {
    this.type = type;
    this.#settings = settings;
  }

  get length(): number {
    return this.#entries.length;
  }

  /** Keeps a command if `value` reaches the threshold. `args` come from `redact`. `now`: Unix ms. */
  note(
    args: readonly string[],
    value: number,
    client: {
      readonly remote: string;
      readonly metadata: { readonly name: string };
      readonly user: { readonly name: string };
    },
    now: number,
    db = 0,
  ): void {
    if (!reaches(value, this.#settings.values[LOG_SETTINGS[this.type].threshold])) return;
    this.#entries.push({
      id: this.#nextId++,
      time: Math.floor(now / 1000),
      value: Math.round(value),
      args: truncateArguments(args),
      remote: client.remote,
      clientName: client.metadata.name,
      user: client.user.name,
      db,
    });
    this.trim();
  }

  /** Newest first; all for a negative count. */
  latest(count: number): readonly CommandLogEntry[] {
    const { length } = this.#entries;
    const taken = count < 0 ? length : Math.min(count, length);
    return Array.from({ length: taken }, (_, i) => this.#entries.at(length - 1 - i)!);
  }

  reset(): void {
    this.#entries.clear();
  }

  /** Deletes the oldest entries beyond the maximum length. */
  trim(): void {
    const maxLen = this.#settings.values[LOG_SETTINGS[this.type].maxLen];
    while (this.#entries.length > maxLen) this.#entries.shift();
  }
}

/** A negative threshold turns its log off. */
export function reaches(value: number, threshold: number): boolean {
  return threshold >= 0 && value >= threshold;
}

function truncateArguments(args: readonly string[]): readonly string[] {
  const kept = args.length > ARGS_MAX ? args.slice(0, ARGS_MAX - 1) : args;
  const short = kept.map(truncateArgument);
  if (kept !== args) short.push(`... (${args.length - ARGS_MAX + 1} more arguments)`);
  return short;
}

/** Truncates a long argument. It is copied, because a slice would retain the whole string. */
export function truncateArgument(arg: string): string {
  if (arg.length <= ARG_LENGTH_MAX) return arg;
  const text = `${arg.slice(0, ARG_LENGTH_MAX)}... (${arg.length - ARG_LENGTH_MAX} more bytes)`;
  return Buffer.from(text, 'latin1').toString('latin1');
}
