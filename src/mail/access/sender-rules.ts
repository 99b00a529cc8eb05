// Restricts the envelope senders and From addresses that each user may use (smtp.auth.senders).
// Without rules, any address is allowed. The word `any` says that this is intended.

import { type Kind, kind, list } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { domainMatcher, domainOf, parseDomainEntry } from '../address/domains.js';
import { readPath } from '../address/path.js';
import { registeredDomain } from '../address/registered-domain.js';
import { tagPrefixes } from '../address/tags.js';
import { parseAuthors } from '../message/authors.js';
import type { DkimKeys } from '../message/dkim.js';
import type { AgentField } from '../message/header-editor.js';
import { visibleMailboxes } from '../message/visible-mailboxes.js';
import { SmtpReply } from '../smtp-reply.js';

export interface SenderRule {
  readonly user: string;
  /** An address, `@example.org` for all of a domain, or `*`. */
  readonly sender: string;
}

export type SigningDomains = Pick<DkimKeys, 'signingDomainOf'>;

export const senderKind: Kind<SenderRule> = kind(
  'user:sender',
  'user:sender, where the sender is an address, all of a domain such as @example.org, or *',
  (text) => {
    const [, user = '', sender = ''] = /^([^:]+):(.+)$/.exec(text) ?? [];
    if (sender === '*') return { user, sender };
    const path = sender.startsWith('@') ? null : readPath(sender);
    const isDomain = path === null && parseDomainEntry(sender.slice(1)) !== null;
    const isAddress = path?.address.includes('@') === true && path.rest === '';
    return isDomain || isAddress
      ? { user, sender: normalizeAddress(sender) }
      : new InvalidValue(`${quoted(text)} is not valid`);
  },
  { itemKeys: ['user', 'sender'] },
);

const ruleList = list(senderKind);

export const senderRuleList: Kind<readonly SenderRule[]> = {
  ...ruleList,
  expected: `${ruleList.expected}; or only the word any`,
  parse: (text) => (allowsAnySender(text) ? [] : ruleList.parse(text)),
};

/** `text` is the value of smtp.auth.senders as the operator wrote it. */
export function allowsAnySender(text: string): boolean {
  return text.trim() === 'any';
}

/** In characters. The header editor keeps only the first 64 KB of a field. */
const FROM_LENGTH_MAX = 16_000;
const SHOWN_LENGTH_MAX = 254;

export class SenderRules {
  /** The users to whom each address, `@domain` or `*` is assigned. Empty without rules. */
  readonly #owners = new Map<string, Set<string>>();
  readonly #isReturnAddress: (address: string) => boolean;
  /** The users who own a sender outside the return domains. */
  readonly #usersWithOwnSenders = new Set<string>();

  /** A user whose name is an address owns that address. */
  constructor(
    rules: readonly SenderRule[],
    users: readonly { readonly name: string }[],
    returnDomains: readonly string[] = [],
  ) {
    this.#isReturnAddress = domainMatcher(returnDomains);
    if (rules.length === 0) return;
    const implicit = users
      .filter(({ name }) => name.lastIndexOf('@') > 0)
      .map(({ name }) => ({ user: name, sender: normalizeAddress(name) }));
    for (const { user, sender } of [...rules, ...implicit]) {
      this.#owners.getOrInsertComputed(sender, () => new Set()).add(user);
      if (!this.#isReturnAddress(sender)) this.#usersWithOwnSenders.add(user);
    }
  }

  /** Null if the user may send from this address. Every user may send notifications from `<>`. */
  refuseSender(user: string, sender: string): SmtpReply | null {
    if (sender === '' || this.#isAllowed(user, sender)) return null;
    return new SmtpReply(553, `5.7.1 Sender address rejected: not owned by user ${user}`);
  }

  /** Null if the user owns every mailbox that a reader could see in the From fields. */
  refuseAuthors(user: string, from: readonly string[]): SmtpReply | null {
    if (!this.#isRestricted(user)) return null;
    if (from.some((text) => text.length > FROM_LENGTH_MAX))
      return new SmtpReply(550, '5.7.1 Sender address rejected: the From field is too long');
    const authors = from.flatMap(authorsIn);
    const wrong = authors.find((author) => !this.#isAllowed(user, author));
    if (wrong === undefined) return this.#refuseReturnAddresses(user, authors);
    const what = `From: ${wrong.slice(0, SHOWN_LENGTH_MAX)} is not owned by user ${user}`;
    const isInName = from.flatMap(parsedAuthorsIn).every((one) => this.#isAllowed(user, one));
    const advice = isInName ? '; put a display name in double quotes' : '';
    return new SmtpReply(550, `5.7.1 Sender address rejected: ${what}${advice}`);
  }

  /**
   * Forwarded mail may name anybody in Sender and the Resent fields. So they are refused only for a
   * domain that the node signs for, if the user owns neither the address nor the signing domain.
   */
  refuseAgents(
    user: string,
    fields: readonly AgentField[],
    keys: SigningDomains,
  ): SmtpReply | null {
    if (!this.#isRestricted(user)) return null;
    const isForeign = (address: string): boolean => {
      const signer = address.includes('@') ? keys.signingDomainOf(domainOf(address)) : null;
      if (signer === null || this.#isAllowed(user, address)) return false;
      return !this.#owners.get(`@${signer}`)?.has(user);
    };
    for (const { name, value } of fields) {
      if (value.length > FROM_LENGTH_MAX)
        return new SmtpReply(550, `5.7.1 Sender address rejected: the ${name} field is too long`);
      const wrong = authorsIn(value).find(isForeign);
      if (wrong === undefined) continue;
      const what = `${name}: ${wrong.slice(0, SHOWN_LENGTH_MAX)} is not owned by user ${user}`;
      return new SmtpReply(550, `5.7.1 Sender address rejected: ${what}`);
    }
    return null;
  }

  #refuseReturnAddresses(user: string, authors: readonly string[]): SmtpReply | null {
    const wrong = authors.find((author) => this.#isOnlyForEnvelope(user, author));
    if (wrong === undefined) return null;
    const what = `From: ${wrong.slice(0, SHOWN_LENGTH_MAX)} is in a return domain`;
    const why = `user ${user} may use it only in the envelope`;
    return new SmtpReply(550, `5.7.1 Sender address rejected: ${what}; ${why}`);
  }

  /**
   * A customer gets the operator's return subdomain for its bounces. In From, that name would pass
   * DMARC as the operator's domain (RFC 7489 section 3.1), so it takes a domain above it as well.
   * A user who has no other sender was evidently given the name as an author.
   */
  #isOnlyForEnvelope(user: string, author: string): boolean {
    if (!this.#isReturnAddress(author) || !this.#usersWithOwnSenders.has(user)) return false;
    let domain = domainOf(author);
    const organization = registeredDomain(domain) ?? domain;
    if (domain === organization) return false;
    while (domain.length > organization.length) {
      domain = domain.slice(domain.indexOf('.') + 1);
      if (this.#owners.get(`@${domain}`)?.has(user)) return false;
    }
    return true;
  }

  #isRestricted(user: string): boolean {
    return this.#owners.size > 0 && user !== '' && !this.#owners.get('*')?.has(user);
  }

  #isAllowed(user: string, sender: string): boolean {
    if (!this.#isRestricted(user)) return true;
    if (!sender.includes('@')) return false;
    const address = normalizeAddress(sender);
    const domain = address.slice(address.lastIndexOf('@'));
    if (this.#owners.get(domain)?.has(user)) return true;
    // The most specific rule wins: ann owns ann+shop@ unless it is assigned to another user.
    for (const local of tagPrefixes(address.slice(0, -domain.length))) {
      // A program with its own onAuth callback has users that are not configured.
      if (user.includes('@') && normalizeAddress(user) === local + domain) return true;
      const owners = this.#owners.get(local + domain);
      if (owners !== undefined) return owners.has(user);
    }
    return false;
  }
}

function authorsIn(field: string): string[] {
  return [...parsedAuthorsIn(field), ...visibleMailboxes(field)];
}

/** An entry without an address appears with its name, without any `@`, so that no user owns it. */
function parsedAuthorsIn(field: string): string[] {
  return parseAuthors(field).map(({ address, name }) => address || name.replaceAll('@', ' at '));
}

/** Addresses are compared case-insensitively, as in Postfix. */
function normalizeAddress(address: string): string {
  return `${address.slice(0, address.lastIndexOf('@')).toLowerCase()}@${domainOf(address)}`;
}
