// Answers policy requests from the shared greylist and rate limits. The action is never OK, which
// would skip Postfix's remaining restrictions and could open a relay.

import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { AccessList } from '../address/access-list.js';
import { isInNetworks } from '../address/networks.js';
import type { Greylist } from '../limits/greylist.js';
import type { Charge, RateLimits, Receipt } from '../limits/limits.js';
import { RecentNames } from '../limits/recent-names.js';
import type { SmtpReply } from '../smtp-reply.js';
import { type Mail, readMail } from './mail.js';
import type { PolicyRequest } from './protocol.js';
import type { Reservations } from './reservations.js';
import type { PolicyConfig } from './settings.js';

export interface DecisionsOptions {
  readonly config: Pick<PolicyConfig, 'trusted' | 'allow' | 'dryRun'>;
  readonly limits: RateLimits;
  readonly greylist: Greylist;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface Decision {
  readonly result: 'passed' | 'greylisted' | 'limited';
  /** A Postfix access(5) action. */
  readonly action: string;
}

const PASSED: Decision = { result: 'passed', action: 'DUNNO' };
const REFUNDED: Decision = {
  result: 'limited',
  action: '450 4.7.1 The reservation for this message was cancelled, try again',
};
/** Time budget for a decision. It is short, because an SMTP client is waiting. */
const DECISION_BUDGET_MS = 1_900;

export class Decisions {
  #options: DecisionsOptions;
  #allowlist: AccessList;
  readonly #chargedKeys = new RecentNames();
  /** Messages whose recipients were counted at an earlier stage. */
  readonly #countedMessages = new RecentNames();
  #fallbackIdCounter = 0;

  constructor(options: DecisionsOptions) {
    this.#options = options;
    this.#allowlist = new AccessList(options.config.allow);
  }

  /** Applies a reloaded configuration. */
  use(changed: Pick<DecisionsOptions, 'config' | 'greylist'>): void {
    this.#options = { ...this.#options, ...changed };
    this.#allowlist = new AccessList(changed.config.allow);
  }

  /** Never rejects. */
  async decide(request: PolicyRequest, reservations: Reservations): Promise<Decision> {
    const { clock, config, log } = this.#options;
    const deadline = clock.monotonic() + DECISION_BUDGET_MS;
    const mail = readMail(request, () => `unnamed ${++this.#fallbackIdCounter}`);
    const isReserved = await reservations.begin(mail, DECISION_BUDGET_MS);
    const decision = isReserved ? await this.#evaluate(mail, reservations, deadline) : REFUNDED;
    const result = config.dryRun ? 'passed' : decision.result;
    await reservations.end(mail, result, deadline - clock.monotonic());
    if (decision.result === 'passed') return PASSED;
    const { client, user } = mail.caller;
    const queueId = request.get('queue_id') ?? '';
    log.info(config.dryRun ? 'Would be refused' : 'Refused', {
      client,
      user,
      from: mail.sender,
      to: mail.recipient,
      // Postfix assigns a queue id only after it has accepted a recipient.
      ...(queueId === '' ? {} : { queueId }),
      answer: decision.action,
    });
    return config.dryRun ? { ...decision, action: `WARN ${decision.action}` } : decision;
  }

  async #evaluate(mail: Mail, reservations: Reservations, deadline: number): Promise<Decision> {
    const { client, senderDomain } = mail.caller;
    const names = [mail.clientName, senderDomain];
    if (
      this.#allowlist.hasClient(client) ||
      names.some((name) => this.#allowlist.hasDomain(name))
    ) {
      return PASSED;
    }
    const early = await this.#checkGreylist(mail, deadline);
    if (early !== null) {
      return { result: 'greylisted', action: `DEFER_IF_PERMIT ${early.message}` };
    }
    if (mail.stage === 'RCPT') this.#noteCounted(mail);
    const refusal = await this.#chargeLimits(mail, reservations, deadline);
    if (refusal !== null)
      return { result: 'limited', action: `${refusal.responseCode} ${refusal.message}` };
    if (mail.stage === 'DATA' && mail.recipientCount > 0) this.#noteCounted(mail);
    return PASSED;
  }

  async #checkGreylist(mail: Mail, deadline: number): Promise<SmtpReply | null> {
    const { config, greylist, clock, log } = this.#options;
    const { client, user } = mail.caller;
    if (mail.stage !== 'RCPT' || client === '' || user !== '') return null;
    if (this.#chargedKeys.has(mail.nameOf('recipients'))) return null;
    if (isInNetworks(config.trusted, client)) return null;
    const { sender, recipient } = mail;
    const clientName = mail.clientName === 'unknown' ? '' : mail.clientName;
    try {
      const asked = greylist.refusal({ client, clientName, sender, recipient });
      return (await settledWithin(clock, asked, deadline - clock.monotonic())) ? await asked : null;
    } catch (error) {
      log.debug('Greylist check failed', { client, reason: reasonOf(error) });
      return null;
    }
  }

  /** Charges all counts or none, skipping those that an earlier request has charged. */
  async #chargeLimits(
    mail: Mail,
    reservations: Reservations,
    deadline: number,
  ): Promise<SmtpReply | null> {
    const { caller, nameOf } = mail;
    const { clock, limits } = this.#options;
    const leftMs = (): number => deadline - clock.monotonic();
    const charged: Charge[] = [];
    const receipts: Receipt[] = [];
    const keys: string[] = [];
    for (const [of, amount] of mail.counts) {
      const left = of.filter((each) => !this.#chargedKeys.has(nameOf(each)));
      if (left.length === 0) continue;
      const isTotal = mail.stage !== 'RCPT' && of.includes('recipients');
      if (isTotal && !(await this.#needsCounting(mail, deadline))) continue;
      const receipt = await limits.take(left, caller, amount, {
        nameOf,
        isNew: reservations.isOnlyCountedHere(mail),
        withinMs: leftMs(),
        ...(left.includes('recipients') && this.#needsMarker(mail) && { marks: mail.id }),
      });
      if (receipt.refusal !== null) {
        await Promise.all(receipts.map(({ refund }) => refund(leftMs())));
        return receipt.refusal;
      }
      receipts.push(receipt);
      // Bytes need no refund: they are charged last.
      if (!of.includes('bytes')) charged.push(...receipt.charges);
      keys.push(...left.map(nameOf));
    }
    reservations.add(mail, charged);
    for (const key of keys) this.#chargedKeys.add(key);
    return null;
  }

  async #needsCounting({ id, caller }: Mail, deadline: number): Promise<boolean> {
    const { limits, clock } = this.#options;
    if (this.#countedMessages.has(id) || !limits.appliesTo('recipients', caller)) return false;
    return !(await limits.isCounted(id, deadline - clock.monotonic()));
  }

  /** The request for a later stage may reach another instance, or this one after a restart. */
  #needsMarker({ stage, caller }: Mail): boolean {
    return stage !== 'END-OF-MESSAGE' && this.#options.limits.appliesTo('recipients', caller);
  }

  #noteCounted({ id, caller }: Mail): void {
    if (this.#options.limits.appliesTo('recipients', caller)) this.#countedMessages.add(id);
  }
}
