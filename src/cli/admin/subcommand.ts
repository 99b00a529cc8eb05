// A verb of helios-cli is a row: how it is called, what it says about itself, and its function.

import type { CliSession } from './session.js';

/** What a verb prints: lines for people, or `data` with --json. */
export interface Answer {
  readonly lines: readonly string[];
  readonly data: unknown;
  /** The exit status, if it is not 0. */
  readonly status?: number;
}

export interface SubcommandOption {
  /** In the notation of commander, as `--older <age>`. */
  readonly flags: string;
  readonly help: string;
  readonly isNeeded?: boolean;
  /** Reads the value. Throws InvalidArgumentError. */
  readonly read?: (text: string) => unknown;
}

export interface Subcommand {
  /** Of two words if the verb belongs to a group, as `queue list`. */
  readonly name: string;
  /** In the notation of commander, as `<id> [addr]`. */
  readonly args: string;
  readonly help: string;
  readonly options?: readonly SubcommandOption[];
  /** Runs if only the name of the group is given; `list` does, if no other verb of it. */
  readonly isDefault?: boolean;
  /** Not in --help. */
  readonly isHidden?: boolean;
  /** Resolves with nothing if it has printed all itself. Rejects with what is wrong. */
  readonly run: (
    session: CliSession,
    args: readonly string[],
    options: Readonly<Record<string, unknown>>,
  ) => Promise<Answer | undefined>;
}

export const STATUS = { done: 0, failed: 1, usage: 2, unknown: 3 } as const;
