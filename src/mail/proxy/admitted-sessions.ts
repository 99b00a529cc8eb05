// The sessions that count toward the proxy's smtp.max_clients. As on a node, a newcomer at a full
// proxy displaces a session of the client that holds the most.

import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { ConnectionShares, DISPLACING } from '../limits/connection-shares.js';
import { LogLimiter } from '../telemetry/log-limiter.js';

export interface AdmittedSession {
  readonly clientIp: string;
  readonly isInTransaction: boolean;
  /** Ends the session once any pending command has been answered. */
  displace(): void;
}

const LOG_RATE = { max: 1, windowMs: 60_000 };

export class AdmittedSessions {
  readonly #max: number;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #sessions = new Set<AdmittedSession>();
  readonly #shares = new ConnectionShares<AdmittedSession>();
  readonly #logLimiter = new LogLimiter();

  constructor(max: number, clock: Clock, log: Logger) {
    this.#max = max;
    this.#clock = clock;
    this.#log = log;
  }

  /** False if there is no room. */
  admit(session: AdmittedSession): boolean {
    if (this.#sessions.size >= this.#max && !this.#displaceOne(session.clientIp)) return false;
    this.#sessions.add(session);
    this.#shares.add(session, session.clientIp);
    return true;
  }

  /** The session has logged in, or a node trusts its client, so it never gives way. */
  exempt(session: AdmittedSession): void {
    this.#shares.delete(session);
  }

  delete(session: AdmittedSession): void {
    this.#sessions.delete(session);
    this.#shares.delete(session);
  }

  #displaceOne(newcomer: string): boolean {
    const candidates = this.#shares.givingWayTo(newcomer);
    const displaced = candidates.find(({ isInTransaction }) => !isInTransaction) ?? candidates[0];
    if (displaced === undefined) return false;
    this.delete(displaced);
    displaced.displace();
    if (this.#logLimiter.take('displaced', LOG_RATE, this.#clock.monotonic()) === 0)
      this.#log.warn(DISPLACING, { client: displaced.clientIp });
    return true;
  }
}
