// The interface between the drill and the applications that it runs.

import { homedir } from 'node:os';
import { join } from 'node:path';

/** Downloaded packages are kept here between runs. */
export const CACHE = join(homedir(), '.cache/helios-applications');

export interface Setup {
  /** A scratch directory for this application. */
  readonly directory: string;
  /** The configuration from the manual, with this run's password. */
  readonly settings: string;
  /** Runs a command through the load balancer. */
  readonly store: (...command: string[]) => Promise<string>;
}

/** Runs the nth operation, counted from 0. Resolves with an error message, or '' on success. */
export type Operation = (number: number) => Promise<string>;

export interface Application {
  readonly name: string;
  /** Identifies the application's code block in the manual. */
  readonly marker: string;
  /** A shell command that succeeds if the application is installed. */
  readonly needs: string;
  /** Downloads the application into CACHE, before the drill loses network access. */
  readonly install?: () => void;
  readonly start: (setup: Setup) => Promise<Operation>;
  /** A final check after the failover. Resolves with a summary, or rejects. */
  readonly verify?: (setup: Setup) => Promise<string>;
}
