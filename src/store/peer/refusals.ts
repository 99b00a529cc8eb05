// Counts rejected peer connections and messages by cause, for metrics. Logs at most one line per
// minute for each cause and source, and tracks a bounded number of sources.

import { splitHostPort } from '../../base/addresses/host-port.js';
import type { Clock } from '../../platform/time/clock.js';

/**
 * Causes:
 *
 * - cluster: a node of another cluster.
 * - identity: a removed UUID, or a UUID that differs from the roster's.
 * - key: a wrong member key or cluster secret.
 * - stranger: not a member, or not the expected one.
 * - version: another protocol version.
 * - greeting: an invalid handshake.
 * - frame: an invalid length or kind.
 * - message: a wrong CRC or invalid fields.
 * - proposal: malformed writes.
 * - snapshot: a damaged stream, or one out of order.
 * - refused: the other node refused this one.
 */
export const REFUSAL_CAUSES = [
  ...(['cluster', 'identity', 'key', 'stranger', 'version', 'greeting'] as const),
  ...(['frame', 'message', 'proposal', 'snapshot', 'refused'] as const),
] as const;
export type RefusalCause = (typeof REFUSAL_CAUSES)[number];

export type RefusalCounts = { readonly [cause in RefusalCause]: number };

/** Minimum interval between log lines for the same cause and source. */
const LOG_INTERVAL_MS = 60_000;
const SOURCES_MAX = 64;

interface SourceLogState {
  loggedAt: number;
  /** Refusals that were not logged since the last line. */
  suppressed: number;
}

export class PeerRefusals {
  readonly #clock: Clock;
  readonly #log: (text: string) => void;
  readonly #counts = new Map<RefusalCause, number>();
  readonly #sources = new Map<string, SourceLogState>();

  constructor(clock: Clock, log: (text: string) => void) {
    this.#clock = clock;
    this.#log = log;
  }

  get counts(): RefusalCounts {
    const counts = REFUSAL_CAUSES.map((cause) => [cause, this.#counts.get(cause) ?? 0] as const);
    return Object.fromEntries(counts) as RefusalCounts;
  }

  /** `source` is a member's id, or the address of an unknown node without its port. */
  note(cause: RefusalCause, source: string, text: string): void {
    this.#counts.set(cause, (this.#counts.get(cause) ?? 0) + 1);
    const now = this.#clock.monotonic();
    const known = this.#sourceOf(cause, source, now);
    if (now - known.loggedAt < LOG_INTERVAL_MS) {
      known.suppressed++;
      return;
    }
    const more = known.suppressed === 0 ? '' : ` (${known.suppressed} similar messages suppressed)`;
    known.loggedAt = now;
    known.suppressed = 0;
    this.#log(`${text}${more}`);
  }

  #sourceOf(cause: RefusalCause, source: string, now: number): SourceLogState {
    const own = `${cause} ${source}`;
    const known = this.#sources.get(own);
    if (known !== undefined) return known;
    if (this.#sources.size >= SOURCES_MAX) this.#evictIdleSources(now);
    const key = this.#sources.size >= SOURCES_MAX ? cause : own;
    const shared = this.#sources.get(key);
    if (shared !== undefined) return shared;
    const fresh = { loggedAt: Number.NEGATIVE_INFINITY, suppressed: 0 };
    this.#sources.set(key, fresh);
    return fresh;
  }

  #evictIdleSources(now: number): void {
    for (const [key, { loggedAt }] of this.#sources) {
      if (now - loggedAt >= LOG_INTERVAL_MS) this.#sources.delete(key);
    }
  }
}

/** The host of `host:port`. */
export function hostOf(remote: string): string {
  const { host, isBracketed } = splitHostPort(remote);
  return isBracketed ? `[${host}]` : host;
}
