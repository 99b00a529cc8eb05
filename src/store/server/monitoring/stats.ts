// The counters behind INFO stats, commandstats and errorstats. CONFIG RESETSTAT sets them to zero
// in place, because hot paths keep references to the records.

import type { ErrorReply } from '../../resp/reply.js';
import { LatencyHistogram } from './latency.js';

/** Limits distinct error codes, so that a script that invents codes cannot exhaust memory. */
const ERROR_CODES_MAX = 128;

/** One command's statistics since start-up or CONFIG RESETSTAT. */
export class CommandStats {
  /** `read` and `write` for commands that use data. */
  readonly route: string;
  calls = 0;
  /** Total run time. */
  micros = 0;
  /** Refused before they ran. */
  rejected = 0;
  /** Ran and returned an error. */
  failed = 0;
  /** Run times in microseconds. */
  readonly latency = new LatencyHistogram();

  constructor(route: string) {
    this.route = route;
  }

  reset(): void {
    this.calls = 0;
    this.micros = 0;
    this.rejected = 0;
    this.failed = 0;
    this.latency.reset();
  }
}

export class ServerStats {
  /** Monotonic ms. */
  readonly startedAt: number;
  connectionsReceived = 0;
  connectionsRejected = 0;
  /** Closed because of maxmemory-clients. */
  clientsEvicted = 0;
  commandsProcessed = 0;
  /** ACL denials by reason. */
  readonly denials = { command: 0, key: 0, channel: 0, database: 0 };
  bytesIn = 0;
  bytesOut = 0;
  /** Counts by error code. */
  readonly errors = new Map<string, number>();
  /** By command name, in order of first use. */
  readonly commands = new Map<string, CommandStats>();
  /** Calls from scripts, by command name. Separate, so that request rates exclude them. */
  readonly scriptCalls = new Map<string, { calls: number; failed: number }>();

  constructor(startedAt: number) {
    this.startedAt = startedAt;
  }

  countError(error: ErrorReply): void {
    const { errors } = this;
    const { code } = error;
    const count = errors.get(code);
    if (count !== undefined || errors.size < ERROR_CODES_MAX) errors.set(code, (count ?? 0) + 1);
  }

  callsOn(route: 'read' | 'write'): number {
    let calls = 0;
    for (const command of this.commands.values())
      if (command.route === route) calls += command.calls;
    return calls;
  }

  reset(): void {
    this.connectionsReceived = 0;
    this.connectionsRejected = 0;
    this.clientsEvicted = 0;
    this.commandsProcessed = 0;
    Object.assign(this.denials, { command: 0, key: 0, channel: 0, database: 0 });
    this.bytesIn = 0;
    this.bytesOut = 0;
    this.errors.clear();
    this.scriptCalls.clear();
    for (const command of this.commands.values()) command.reset();
  }
}
