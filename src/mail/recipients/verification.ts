// Recipient verification: probes the next hop with MAIL and RCPT, without a message. All nodes
// share the results in `<ns>recipient:<address>`. A positive result is refreshed after a day, and
// stays valid while the next hop is unavailable.

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { reasonOf } from '../../base/errors.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { SendError } from '../deliver/replies/send-error.js';
import type { Destination } from '../deliver/routing/routing.js';
import { mailKeys } from '../keys.js';
import { causeOf } from '../reply-causes.js';
import { LogLimiter } from '../telemetry/log-limiter.js';

/** `unsure` means that the next hop gave no conclusive answer. */
export interface VerificationResult {
  readonly is: Existence;
  /** The reply of the next hop, or why there is none. */
  readonly reason: string;
}

export interface VerificationOptions {
  readonly store: Pick<StoreCalls, 'bytes' | 'command'>;
  readonly namespace: string;
  /** The envelope sender of probes. It is fixed, so that a result holds for all mail. */
  readonly sender: string;
  readonly nextHops: {
    ask(to: Destination, recipient: string, sender: string): Promise<string>;
    close(): void;
  };
  readonly destinationOf: (recipient: string) => Destination;
  readonly clock: Clock;
  readonly log: Logger;
}

const HOUR_MS = 3_600_000;
const POSITIVE_TTL_MS = 7 * 24 * HOUR_MS;
const REFRESH_MS = 24 * HOUR_MS;
const NEGATIVE_TTL_MS = HOUR_MS;
/** Timeout per command, long enough for servers that tarpit probes. */
export const ASK_MS = 10_000;
const CLIENT_WAIT_MS = 15_000;
/** An unresponsive destination is not probed again for this long. */
const COOLDOWN_MS = 30_000;
const PROBE_CONCURRENCY = 10;
const QUEUED_PROBES_MAX = 1_000;
/** Keeps the reason within one SMTP reply line. */
const REASON_LENGTH_MAX = 300;
const WARNINGS_PER_DESTINATION = { max: 1, windowMs: 60_000 };

export function probeSenderOf(probeSender: string, hostname: string): string {
  if (probeSender === '<>') return '';
  return probeSender.includes('@') ? probeSender : `${probeSender}@${hostname}`;
}

export class RecipientVerification {
  readonly #options: VerificationOptions;
  readonly #pendingProbes = new Map<string, Promise<VerificationResult>>();
  /** Unresponsive destinations, with the error and the end of their cooldown. */
  readonly #unresponsive = new Map<string, { readonly reason: string; readonly until: number }>();
  readonly #logLimiter = new LogLimiter();
  readonly #probeSlots = concurrencyLimit(PROBE_CONCURRENCY);

  constructor(options: VerificationOptions) {
    this.#options = options;
  }

  async look(recipient: string): Promise<VerificationResult> {
    const address = recipient.toLowerCase();
    const before = await this.#readCache(address);
    if (before !== null && before.ageMs < (before.is === 'known' ? REFRESH_MS : NEGATIVE_TTL_MS)) {
      return before;
    }
    const asked = this.#pendingProbes.get(address) ?? this.#startProbe(address, recipient);
    if (before?.is === 'known') return before;
    const isAnswered = await settledWithin(this.#options.clock, asked, CLIENT_WAIT_MS);
    return isAnswered ? asked : { is: 'unsure', reason: 'the next hop did not reply in time' };
  }

  close(): void {
    this.#options.nextHops.close();
  }

  /** Starts a probe that concurrent lookups share. Never rejects. */
  #startProbe(address: string, recipient: string): Promise<VerificationResult> {
    const asked = this.#queueProbe(address, recipient).finally(() =>
      this.#pendingProbes.delete(address),
    );
    this.#pendingProbes.set(address, asked);
    return asked;
  }

  async #queueProbe(address: string, recipient: string): Promise<VerificationResult> {
    const to = this.#options.destinationOf(recipient);
    if (this.#probeSlots.taskCount >= PROBE_CONCURRENCY + QUEUED_PROBES_MAX) {
      return { is: 'unsure', reason: 'too many verifications are pending' };
    }
    return this.#probeSlots(() => this.#probe(to, address, recipient));
  }

  async #probe(to: Destination, address: string, recipient: string): Promise<VerificationResult> {
    const { nextHops, sender, clock, log } = this.#options;
    const silent = this.#unresponsive.get(to.name);
    if (silent !== undefined && clock.monotonic() < silent.until) {
      return { is: 'unsure', reason: silent.reason };
    }
    try {
      const reply = await nextHops.ask(to, recipient, sender);
      this.#unresponsive.delete(to.name);
      const is = existenceOf(reply);
      const reason = reply.slice(0, REASON_LENGTH_MAX);
      if (is !== 'unsure') await this.#writeCache(address, { is, reason });
      else if (
        reply.startsWith('5') &&
        this.#logLimiter.take(to.name, WARNINGS_PER_DESTINATION, clock.monotonic()) === 0
      ) {
        log.warn('Recipient not verified: the probe was refused', { nextHop: to.name, reason });
      }
      return { is, reason };
    } catch (error) {
      const reason = reasonOf(error);
      // The address is malformed, or DNS says that its domain takes no mail.
      if (error instanceof SendError && error.kind.is === 'rejected')
        return { is: 'unknown', reason };
      this.#unresponsive.set(to.name, { reason, until: clock.monotonic() + COOLDOWN_MS });
      log.warn('Recipient verification unavailable', { nextHop: to.name, reason });
      return { is: 'unsure', reason };
    }
  }

  async #readCache(
    address: string,
  ): Promise<(VerificationResult & { readonly ageMs: number }) | null> {
    const { store, clock } = this.#options;
    try {
      const text = (await store.bytes(this.#cacheKey(address)))?.toString();
      const [, at = '', reason = ''] = /^(\d+) (.+)$/.exec(text ?? '') ?? [];
      const is = existenceOf(reason);
      // There is no entry, or it is inconclusive.
      if (is === 'unsure') return null;
      return { is, reason, ageMs: clock.now() - Number(at) };
    } catch {
      // Treat a store error as a cache miss.
      return null;
    }
  }

  async #writeCache(address: string, { is, reason }: VerificationResult): Promise<void> {
    const { store, clock, log } = this.#options;
    const value = `${clock.now()} ${reason}`;
    const ms = is === 'known' ? POSITIVE_TTL_MS : NEGATIVE_TTL_MS;
    try {
      await store.command('set', this.#cacheKey(address), value, 'PX', ms);
    } catch (error) {
      log.debug('Failed to cache a verification result', { address, reason: reasonOf(error) });
    }
  }

  #cacheKey(address: string): string {
    return mailKeys(this.#options.namespace).recipient(address);
  }
}

type Existence = 'known' | 'unknown' | 'unsure';

/**
 * Classifies the reply to a probe. Only a refusal of the mailbox itself means that the recipient
 * does not exist. A refusal of our sender, HELO name or address, or a full mailbox, does not.
 */
export function existenceOf(reply: string): Existence {
  if (reply.startsWith('2')) return 'known';
  if (!reply.startsWith('5')) return 'unsure';
  const cause = causeOf({ code: 550, reason: reply, stage: 'rcpt' });
  return cause === 'dead mailbox' || cause === 'invalid mailbox' ? 'unknown' : 'unsure';
}
