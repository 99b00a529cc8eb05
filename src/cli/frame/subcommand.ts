// The declaration of a helios-cli subcommand: its name, arguments, help text and handler.

import type { CliSession } from './session.js';

/** The values of the options, by their names in camel case. */
export type Flags = Readonly<Record<string, unknown>>;

/** What a handler receives. */
export interface CliCall {
  readonly session: CliSession;
  readonly args: readonly string[];
  readonly given: Flags;
}

/** What a subcommand prints: lines for people, or `data` with --json. */
export interface Answer {
  readonly lines: readonly string[];
  readonly data: unknown;
  /** The exit status, if it is not 0. */
  readonly status?: number;
}

export interface SubcommandOption {
  /** Commander syntax, such as `--older <age>`. */
  readonly flags: string;
  readonly help: string;
  readonly isNeeded?: boolean;
  /** Other options with a value are refused if they are given twice. */
  readonly isRepeatable?: boolean;
  /** Reads the value. A repeated option also gets the result so far. Throws InvalidArgumentError. */
  readonly read?: (text: string, previous: never) => unknown;
}

export interface Subcommand {
  /** Several words for a nested subcommand, such as `queue list`. */
  readonly name: string;
  /** Commander syntax, such as `<id> [addr]`. */
  readonly args?: string;
  readonly help: string;
  readonly options?: readonly SubcommandOption[];
  /** Runs when only the parent command is given. Defaults to true for `list`. */
  readonly isDefault?: boolean;
  /** Describes the action for the audit log. Not needed if the node audits the commands itself. */
  readonly audit?: (args: readonly string[], given: Flags) => string;
  /** Uses no cluster, so the profile is not read. */
  readonly isOffline?: boolean;
  /** Resolves with undefined if the handler printed its own output. */
  readonly run: (call: CliCall) => Promise<Answer | undefined>;
}

/** The subcommands under one heading of --help, in their order there. */
export interface HelpSection {
  readonly heading: string;
  /** The help of each parent command by its last word, such as `queue` for `queue list`. */
  readonly parents?: Readonly<Record<string, string>>;
  readonly subcommands: readonly Subcommand[];
}

export const STATUS = { done: 0, failed: 1, usage: 2, unknown: 3, rolledBack: 4 } as const;

/** Reports options that do not fit together. */
export function usageError({ terminal }: CliSession, problem: string): Answer {
  terminal.error(`helios-cli: ${problem}`);
  return { lines: [], data: { problem }, status: STATUS.usage };
}
