// Tells which addresses are in a return domain, and whether their mail can reach a mailbox.

import type { RelayPolicy } from '../access/relay-policy.js';
import { domainMatcher, domainOf, findDomain } from '../address/domains.js';
import type { BounceFate } from '../deliver/last-copy.js';
import { endpointOf, formatNextHop, type NextHop } from '../deliver/routing/next-hop-name.js';
import type { MailRoute } from '../deliver/routing/route-kinds.js';
import type { RoutingSettings } from '../deliver/routing/routing.js';
import type { KnownRecipients } from '../recipients/known-recipients.js';

export interface ReturnAddressSettings
  extends Pick<RoutingSettings, 'nextHopRoutes' | 'nextHopHost' | 'nextHopPort'> {
  readonly returnDomains: readonly string[];
}

const ROLE = /^(?:postmaster|abuse)@[^@]+$/i;

export class ReturnAddresses {
  readonly has: (address: string) => boolean;
  readonly #routes: ReadonlyMap<string, MailRoute>;
  readonly #smarthost: NextHop | null;
  readonly #relay: RelayPolicy;
  readonly #recipients: Pick<KnownRecipients, 'unlisted'>;

  constructor(
    settings: ReturnAddressSettings,
    relay: RelayPolicy,
    recipients: Pick<KnownRecipients, 'unlisted'>,
  ) {
    this.has = domainMatcher(settings.returnDomains);
    this.#routes = new Map(settings.nextHopRoutes);
    this.#smarthost =
      settings.nextHopHost && endpointOf(settings.nextHopHost, settings.nextHopPort);
    this.#relay = relay;
    this.#recipients = recipients;
  }

  /** True for postmaster@ and abuse@, to which a feedback loop sends its confirmation. */
  isRole(address: string): boolean {
    return ROLE.test(address) && this.has(address);
  }

  /** True if next_hop.routes leads past the smarthost. A relay domain has its own checks. */
  hasMailboxRoute(address: string): boolean {
    const hasRoute = findDomain(this.#routes, domainOf(address)) !== undefined;
    return hasRoute && !this.mayComeBack(address) && !this.#relay.isOurs(address);
  }

  /** False if the client may not relay to the address, or if its MX hosts would be these nodes. */
  mayForward(client: string, user: string, to: string): boolean {
    const hasRoute = this.#relay.isOurs(to) || findDomain(this.#routes, domainOf(to)) !== undefined;
    return hasRoute && this.#relay.refusal(client, user, to) === null;
  }

  /** True if the address has no mailbox that this client could write to. */
  takesOnlyReports(client: string, user: string, to: string): boolean {
    return this.has(to) && !this.#relay.isOurs(to) && !this.#relay.isOwn(client, user);
  }

  /**
   * True if mail for a return address may follow the MX records back to these nodes. Only the
   * outcome tells whether next_hop.host is a smarthost or has the mailbox.
   */
  mayComeBack(address: string): boolean {
    if (!this.has(address)) return false;
    const route = findDomain(this.#routes, domainOf(address));
    const host = route === undefined ? this.#smarthost : route.host;
    const smarthost = this.#smarthost && formatNextHop(this.#smarthost);
    const bypassesMx = host !== null && (host.isLmtp || formatNextHop(host) !== smarthost);
    return !bypassesMx;
  }

  bounceFate(address: string): BounceFate {
    if (!this.mayComeBack(address)) return 'read';
    const isKnown = this.#relay.isOurs(address) && this.#recipients.unlisted(address) === null;
    return isKnown ? 'may come back' : 'dropped';
  }
}
