// Blames a failed delivery on the narrowest scope that explains it. A scope is a class of mail to
// one set of servers (lua/pauses.lua), and is paused separately for each path:
//
// - A refused login is paused for all nodes with the same credentials.
// - A sender that the reply names is paused for all nodes.
// - Anything else is paused for one node and source address. A pause spreads only to nodes that
//   fail too, because two blocked nodes say nothing about a third. An address of a pool counts as
//   a node of its own.
//
// The scopes of a sender belong to the login that submitted the mail, because logins often share
// a return domain. A pause covers several logins only after a second one has failed.
//
// A failure after the server has seen the recipients first concerns only their mailbox. Each
// mailbox counts once against the wider scopes, so it can neither begin nor prolong their pauses.

import type { Clock } from '../../../platform/time/clock.js';
import { domainOf } from '../../address/domains.js';
import { type LoginScope, loginScopeOf } from '../../address/login-scope.js';
import { mailboxKey } from '../../address/table-lookup.js';
import { stableSender } from '../../address/tags.js';
import { type Hashing, systemHashing } from '../../platform/hashing.js';
import { concerns } from '../../reply-causes.js';
import type { Feedback } from '../replies/feedback.js';
import { sanitizeName } from '../routing/destination-limits.js';
import type { SmarthostLogin } from '../routing/logins.js';
import type { Destination } from '../routing/routing.js';

/** The parts from which lua/pauses.lua names the scopes and paths of a delivery. */
export interface ScopedRoute {
  readonly node: string;
  readonly path: string;
  readonly servers: string;
  /** The TLS rule of a smarthost. With MX delivery, TLS depends on the domain. */
  readonly tls: string | undefined;
  /** The login at a smarthost. */
  readonly login: string | undefined;
  readonly credentials: string | undefined;
  /** The login that submitted the message. */
  readonly user: LoginScope | undefined;
  /** That login, or else the envelope sender's domain. */
  readonly origin: string;
  /** The envelope sender's domain, and its address without tags. A return path replaces neither. */
  readonly sender: string;
  readonly address: string;
  /** The domain of the return path, if the node has set one. */
  readonly returnDomain?: string | undefined;
  /** Undefined if the recipients have several domains. */
  readonly domain: string | undefined;
  /** The recipient. The recipients of one transaction count as one mailbox. */
  readonly mailbox: string;
}

type ScopeKind =
  | 'mailbox'
  | 'senderToDomain'
  | 'namedAddress'
  | 'namedSender'
  | 'sharedAddress'
  | 'sharedSender'
  | 'namedReturn'
  | 'sharedReturn'
  | 'sender'
  | 'userToDomain'
  | 'user'
  | 'domain'
  | 'allMail'
  | 'tls'
  | 'login'
  | 'token'
  | 'servers';

interface SuspectScope {
  readonly kind: ScopeKind;
  /** The scope is paused only after failures that differ in each of these fields. */
  readonly across: readonly ('origin' | 'sender' | 'domain' | 'mailbox')[];
}

export interface FailureScopes {
  /** The scopes that worked, although the delivery failed. */
  readonly healthy: readonly ScopeKind[];
  /** The scopes that may have caused the failure, narrowest first. */
  readonly failed: readonly SuspectScope[];
  readonly namesSender?: boolean;
}

const SESSION_SCOPES: readonly ScopeKind[] = ['servers', 'tls', 'login', 'token'];
const WIDER_SCOPES: readonly SuspectScope[] = [
  suspect('sender', 'domain'),
  suspect('userToDomain', 'sender'),
  suspect('user', 'sender', 'domain'),
  suspect('domain', 'origin'),
  suspect('allMail', 'origin', 'domain'),
];
/** After a successful delivery, its sender and domain are not blamed as a whole for this long. */
const SUCCESS_TTL_MS = 30_000;
const SUCCESSES_MAX = 10_000;

export class PauseScopes {
  readonly #nodeId: string;
  readonly #clock: Clock;
  readonly #hashing: Hashing;
  readonly #loginFingerprints = new Map<string, Promise<string>>();
  /** Tracked locally per scope, because most successes are not reported to the store. */
  readonly #lastSuccesses = new Map<string, { readonly route: ScopedRoute; readonly at: number }>();

  constructor(node: string, clock: Clock, hashing = systemHashing) {
    this.#hashing = hashing;
    this.#nodeId = node;
    this.#clock = clock;
  }

  async routeOf(
    to: Destination,
    hosts: readonly string[],
    mailFrom: string,
    recipients: readonly string[],
    user: string,
    clientSender?: string,
  ): Promise<ScopedRoute> {
    const from = clientSender ?? mailFrom;
    const sender = sanitizeName(domainOf(from) || '<>');
    const scope = user ? loginScopeOf(user) : undefined;
    return {
      node: to.source?.address ?? this.#nodeId,
      path: to.source?.address ?? `${this.#nodeId} ${to.sourceAddresses?.join() ?? ''}`,
      servers: sanitizeName(to.host === null ? hosts.join(',') : to.name),
      tls: to.host === null ? undefined : to.tls,
      login: to.login?.user,
      credentials: to.login === null ? undefined : await this.#fingerprintOf(to.login),
      user: scope,
      origin: scope ? `login ${scope}` : sender,
      sender,
      address: sanitizeName(stableSender(from.toLowerCase()) || '<>'),
      returnDomain: clientSender && sanitizeName(domainOf(mailFrom)),
      domain: recipients.every((each) => domainOf(each) === to.domain) ? to.domain : undefined,
      mailbox: sanitizeName([...new Set(recipients.map(mailboxOf))].sort().join()),
    };
  }

  noteSuccess(route: ScopedRoute): void {
    if (this.#lastSuccesses.size >= SUCCESSES_MAX) this.#lastSuccesses.clear();
    const success = { route, at: this.#clock.monotonic() };
    for (const wide of WIDER_SCOPES) this.#lastSuccesses.set(scopeKey(route, wide), success);
  }

  /** `hadSession`: the greeting, TLS and login succeeded. */
  blame(route: ScopedRoute, feedback: Feedback, hadSession: boolean): FailureScopes {
    switch (feedback.signal) {
      case 'throttled':
        return this.#blameThrottling(route, feedback);
      case 'failed':
        if (hadSession) return this.#blameTransaction(route, feedback);
        return { healthy: ['servers'], failed: [suspect(route.tls ? 'tls' : 'domain')] };
      case 'token':
        // Other nodes may be able to reach the token endpoint.
        return { healthy: [], failed: [suspect('token')] };
      case 'login':
        return { healthy: ['servers', 'tls', 'token'], failed: [suspect('login')] };
      case 'refused':
      case 'unreachable':
        return { healthy: [], failed: [suspect('servers')] };
      case 'blocked': {
        // One recipient, or one customer of a hoster, may have a blocklist of its own.
        const failed = [suspect('domain', 'mailbox'), suspect('allMail', 'domain')];
        return { healthy: SESSION_SCOPES, failed };
      }
      case 'answered':
      case 'none':
        return { healthy: [], failed: [] };
    }
  }

  #blameThrottling(route: ScopedRoute, feedback: Feedback): FailureScopes {
    const failed = sendersNamedIn(route, feedback.reason);
    if (failed.length === 0) return this.#blameTransaction(route, feedback);
    return { healthy: SESSION_SCOPES, failed, namesSender: true };
  }

  #blameTransaction(route: ScopedRoute, { stage = 'mail', reason }: Feedback): FailureScopes {
    const wider = this.#suspectScopes(route);
    const isWider = concerns('server or client', reason) && !namesMailbox(route, reason);
    if (stage === 'mail' || isWider) return { healthy: SESSION_SCOPES, failed: wider };
    const ifSpread = wider.map(({ kind, across }) => suspect(kind, ...across, 'mailbox'));
    return { healthy: SESSION_SCOPES, failed: [suspect('mailbox'), ...ifSpread] };
  }

  #suspectScopes(route: ScopedRoute): SuspectScope[] {
    const wider = WIDER_SCOPES.filter((wide) => {
      const key = scopeKey(route, wide);
      const last = this.#lastSuccesses.get(key);
      if (last === undefined) return true;
      const isSameMail = wide.across.every((field) => last.route[field] === route[field]);
      const isOutdated = isSameMail || this.#clock.monotonic() - last.at > SUCCESS_TTL_MS;
      if (isOutdated) this.#lastSuccesses.delete(key);
      return isOutdated;
    });
    return [suspect('senderToDomain'), ...wider];
  }

  /** The store can read this hash, so it is deliberately slow and too short to crack. */
  #fingerprintOf({ user, password, oauth }: SmarthostLogin): Promise<string> {
    const secret = JSON.stringify([user, password, oauth]);
    const fingerprint =
      this.#loginFingerprints.get(secret) ??
      this.#hashing.scrypt(secret, 'helios pause', 2, {}).then((key) => key.toString('hex'));
    this.#loginFingerprints.set(secret, fingerprint);
    return fingerprint;
  }
}

function suspect(kind: ScopeKind, ...across: SuspectScope['across']): SuspectScope {
  return { kind, across };
}

function scopeKey(route: ScopedRoute, { kind }: SuspectScope): string {
  const user = kind === 'domain' || kind === 'allMail' ? '' : route.user;
  const sender = kind === 'sender' ? route.sender : '';
  const domain = kind === 'domain' || kind === 'userToDomain' ? route.domain : '';
  return `${route.servers} ${route.login} ${kind} ${sender} ${domain} ${user}`;
}

function mailboxOf(address: string): string {
  return mailboxKey(address).replace(/(?<=.)\+[^@]*/, '');
}

function wordsOf(reply: string): string[] {
  return reply.toLowerCase().match(/[\w.+=@-]*\w/g) ?? [];
}

function namesMailbox({ mailbox }: ScopedRoute, reply: string): boolean {
  return wordsOf(reply).some((word) => mailboxOf(word) === mailbox);
}

/**
 * The scopes of the sender's address or domain, if the reply text blames it. A reply that spells
 * out the envelope sender may concern every login that uses it.
 */
function sendersNamedIn(route: ScopedRoute, reply: string): SuspectScope[] {
  const { address, sender, domain, returnDomain } = route;
  const words = wordsOf(reply);
  const domains = words.map((word) => word.slice(word.lastIndexOf('@') + 1));
  const ownDomain = suspect('namedSender');
  const sharedDomain = [ownDomain, suspect('sharedSender', 'origin')];
  const blamesDomain = concerns('sender domain', reply);
  // A limit for one pair of sender and recipient names both.
  if (!blamesDomain && namesMailbox(route, reply)) return [];
  if (returnDomain && returnDomain !== domain && domains.includes(returnDomain))
    return [suspect('namedReturn'), suspect('sharedReturn', 'origin')];
  if (blamesDomain) return words.includes(sender) ? sharedDomain : [ownDomain];
  if (words.some((word) => stableSender(word) === address))
    return [suspect('namedAddress'), suspect('sharedAddress', 'origin')];
  return sender !== domain && domains.includes(sender) ? sharedDomain : [];
}
