// A node's use of the suppression list: it refuses listed recipients, and adds those who complain.
// It also adds those that a next hop reports as unknown, unless other outcomes cast doubt on that
// (lua/weigh-outcomes.lua). The check fails open.

import { reasonOf } from '../../base/errors.js';
import { isOutOfMemory } from '../../base/protocol/error-replies.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { RelayPolicy } from '../access/relay-policy.js';
import { domainOf } from '../address/domains.js';
import { loginScopeOf } from '../address/login-scope.js';
import type { AttemptVerdicts } from '../deliver/mailbox-verdicts.js';
import type { Suppression } from '../list-types.js';
import { originalsOf } from '../message/envelope.js';
import { refusalsOf } from '../queue/handover-format.js';
import type { MessageFacts, RecipientFailure } from '../queue/queue.js';
import { causeOf } from '../reply-causes.js';
import { type SmtpReply, SuppressedReply } from '../smtp-reply.js';
import type { MailboxOutcome, SuppressionStore } from './suppression-store.js';

export interface SuppressionGuardParts {
  readonly list: SuppressionStore;
  /** The same list, for writes that outlast an outage. */
  readonly learned: SuppressionStore;
  readonly relay: RelayPolicy;
  readonly ttlMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

type SuppressedMail = Pick<MessageFacts, 'isOwn' | 'rewrittenFrom'> & {
  readonly envelope: { readonly from: string };
};

const PROBLEM_SHOWN_MS = 3_600_000;
const PENDING_MAX = 250;
/** Mail that leaves within this time of its arrival needs no second lookup. */
const CHECKED_AT_RCPT_MS = 1_000;

export class SuppressionGuard {
  readonly #parts: SuppressionGuardParts;
  readonly #pending: MailboxOutcome[] = [];
  readonly #answeredDomains = new Set<string>();
  #lookupProblem = '';
  #addProblem = { text: '', at: 0 };

  constructor(parts: SuppressionGuardParts) {
    this.#parts = parts;
  }

  get problems(): string[] {
    const { text, at } = this.#addProblem;
    const isRecent = this.#parts.clock.monotonic() - at < PROBLEM_SHOWN_MS;
    return [this.#lookupProblem, isRecent ? text : ''].filter(Boolean);
  }

  /** `user` is empty without a login. The reason is omitted for an alias, since it may name the target. */
  async refusal(recipient: string, user: string, isAliasTarget = false): Promise<SmtpReply | null> {
    const entry = await this.#lookUp(recipient, user);
    return entry && replyFor(isAliasTarget ? { ...entry, reason: '' } : entry);
  }

  /**
   * The recipients of queued mail that have complained or that an operator has listed, each with
   * the reason. A bounce is no opt-out: the server decides, which also lets a resend pass.
   */
  async optOuts(facts: MessageFacts, recipients: readonly string[]): Promise<Map<string, string>> {
    const { isOwn, user, receivedAt, envelope } = facts;
    const found = new Map<string, string>();
    if (!isOwn || this.#parts.clock.now() - receivedAt < CHECKED_AT_RCPT_MS) return found;
    const entries = await Promise.all(recipients.map((to) => this.#lookUp(to, user)));
    for (const [at, to] of recipients.entries()) {
      const entry = entries[at];
      if (!entry || entry.source === 'bounce') continue;
      // RCPT accepts an alias although some of its targets are listed.
      if (entry.addedAt < receivedAt && originalsOf(envelope, to) !== undefined) continue;
      found.set(to, replyFor(entry).message);
    }
    return found;
  }

  async #lookUp(recipient: string, user: string): Promise<Suppression | null> {
    try {
      const entry = await this.#parts.list.get(recipient, loginScopeOf(user));
      this.#lookupProblem = '';
      return entry;
    } catch (error) {
      if (error instanceof StoreUnavailableError) return null;
      const what = `suppressions are not checked: ${reasonOf(error)}`;
      if (this.#lookupProblem === '') this.#parts.log.warn('Needs attention', { what });
      this.#lookupProblem = what;
      return null;
    }
  }

  /** Takes the recipients of a late bounce. Never rejects. */
  learn(facts: SuppressedMail, refused: readonly RecipientFailure[]): Promise<void> {
    const at = this.#parts.clock.now();
    for (const { to: address, reason } of refused) {
      this.#noteRefusal(facts, reason, {
        address,
        at,
        source: '',
        destinations: [domainOf(address)],
      });
    }
    return this.flush();
  }

  /** Lists the recipient permanently for this login. Rejects if a later attempt may succeed. */
  async addComplaint(address: string, user: string | undefined, reason: string): Promise<void> {
    const { list, relay, clock, log } = this.#parts;
    if (relay.isOurs(address)) return;
    const addedAt = clock.now();
    const login = loginScopeOf(user);
    try {
      const { added, isFull } = await list.add([
        { address, source: 'complaint', addedAt, expiresAt: null, reason, login },
      ]);
      if (isFull) throw new Error('the suppression list is full');
      if (added > 0) log.info('Recipients suppressed', { to: [address], login });
    } catch (error) {
      if (error instanceof StoreUnavailableError || isOutOfMemory(error)) throw error;
      const failure = reasonOf(error);
      log.warn('Failed to suppress recipients', { to: [address], reason: failure });
      this.#addProblem = {
        text: `complaints are not suppressed: ${failure}`,
        at: clock.monotonic(),
      };
    }
  }

  /** Never rejects. */
  async observe(facts: MessageFacts, { mailboxes, answered }: AttemptVerdicts): Promise<void> {
    for (const to of answered) this.#answeredDomains.add(domainOf(to));
    for (const [index, { to: address, destination, refusal, ...verdict }] of mailboxes.entries()) {
      const destinations = [...new Set([destination, domainOf(address)])];
      const outcome = { ...verdict, address, at: verdict.at + index / 1_000, destinations };
      const overruled = refusalsOf(facts, address).map(({ source }) => source);
      if (refusal !== undefined) this.#noteRefusal(facts, refusal, outcome);
      else this.#pending.push({ ...outcome, overruled });
    }
    const isUrgent = mailboxes.some(({ refusal }) => refusal !== undefined);
    if (isUrgent || this.#pending.length >= PENDING_MAX) await this.flush();
  }

  #noteRefusal(facts: SuppressedMail, reason: string, outcome: MailboxOutcome): void {
    const { relay, ttlMs, clock } = this.#parts;
    const { address } = outcome;
    if (facts.isOwn !== true || facts.envelope.from === '' || relay.isOurs(address)) return;
    if (!isUnknownUser(reason, facts.rewrittenFrom ?? facts.envelope.from, address)) return;
    const addedAt = clock.now();
    const expiresAt = addedAt + ttlMs;
    const suppression = { address, source: 'bounce', addedAt, expiresAt, reason } as const;
    this.#pending.push({ ...outcome, suppression });
  }

  /** Call once per second: deliveries are sent to the store in batches. Never rejects. */
  async flush(): Promise<void> {
    const { list, learned, clock, log } = this.#parts;
    const outcomes = this.#pending.splice(0);
    const answered = [...this.#answeredDomains];
    this.#answeredDomains.clear();
    if (outcomes.length + answered.length === 0) return;
    const to = outcomes.flatMap(({ suppression }) => suppression?.address ?? []);
    try {
      const weighed = await (to.length > 0 ? learned : list).weigh(outcomes, answered);
      const { suppressed, doubted, withdrawn, isFull } = weighed;
      if (suppressed.length > 0) log.info('Recipients suppressed', { to: suppressed });
      if (doubted.length > 0) log.info('Refusal in doubt; not suppressed', { to: doubted });
      if (withdrawn.length > 0) log.info('Suppressions withdrawn', { to: withdrawn });
      if (isFull) throw new Error('the suppression list is full');
      if (to.length > 0) this.#addProblem.text = '';
    } catch (error) {
      const reason = reasonOf(error);
      if (to.length === 0) return log.debug('Failed to record deliveries', { reason });
      log.warn('Failed to suppress recipients', { to, reason });
      if (error instanceof StoreUnavailableError) return;
      this.#addProblem = { text: `bounces are not suppressed: ${reason}`, at: clock.monotonic() };
    }
  }
}

function replyFor({ source, addedAt, reason }: Suppression): SmtpReply {
  const code = source === 'bounce' ? '5.1.1' : '5.7.1';
  const day = new Date(addedAt).toISOString().slice(0, 10);
  const why = reason === '' ? '' : `: ${reason.replace(/[^ -~]/g, '?').slice(0, 200)}`;
  return new SuppressedReply(
    550,
    `${code} Recipient is on the suppression list (${source}, ${day})${why}`,
  );
}

/** True if a refusal suppresses its recipient. */
export function isUnknownUser(reply: string, sender: string, recipient: string): boolean {
  const text = reply.toLowerCase();
  // Many servers report an unknown sender only at RCPT, or after the data.
  if (text.includes(sender.toLowerCase()) && !text.includes(recipient.toLowerCase())) return false;
  return (
    reply.startsWith('5') && causeOf({ code: 550, reason: reply, stage: 'rcpt' }) === 'dead mailbox'
  );
}
