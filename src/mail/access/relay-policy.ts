// Decides who may send mail to where. Everybody may send to the relay domains and to the postmaster
// of this node. Only clients in mynetworks and users who have logged in may send to other domains.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { Balancers } from '../address/balancers.js';
import { domainOf } from '../address/domains.js';
import { isInNetworks, type Network } from '../address/networks.js';
import { SmtpReply } from '../smtp-reply.js';

export interface RelaySettings {
  readonly mynetworks: readonly Network[];
  /** Lower-case ASCII. An entry includes subdomains; with a leading dot, only subdomains. */
  readonly relayDomains: readonly string[];
  /** Like `relayDomains`, for the senders of clients that may relay. Empty: any. */
  readonly senderDomains: readonly string[];
  /** Addresses of load balancers that use the PROXY protocol. */
  readonly proxyFrom: readonly string[];
}

/** Prefix of the problem that hidden-proxies.ts reports. `doctor` matches this text. */
export const OPEN_RELAY = 'possible open relay';
export const OPEN_RELAY_ADVICE =
  'Enable the PROXY protocol in the load balancer and add its address to smtp.proxy_from, ' +
  'or remove the address from smtp.mynetworks.';

/** `bob%other.test@ours.test` and `other.test!bob@ours.test` ask the next hop to relay. */
const ROUTING_CHARACTERS = /[%!]/;

export class RelayPolicy {
  readonly #settings: RelaySettings;
  readonly #balancers: Balancers;

  constructor(settings: RelaySettings) {
    this.#settings = settings;
    this.#balancers = new Balancers(settings.proxyFrom);
  }

  /** Null if the client may send to this recipient. `user` is empty without login. */
  refusal(client: string, user: string, recipient: string): SmtpReply | null {
    if (this.isOwn(client, user)) return null;
    const at = recipient.lastIndexOf('@');
    // RFC 5321 section 4.5.1: only the postmaster has an address without a domain.
    if (at === -1) return null;
    const isOurs = this.isOurs(recipient);
    if (isOurs && !ROUTING_CHARACTERS.test(recipient.slice(0, at))) return null;
    const why = isOurs
      ? 'an address with % or ! is relayed'
      : "the recipient's domain is not in smtp.relay_domains";
    const text = `5.7.1 Relay access denied: ${why}, and ${canonicalIp(client)} is not in smtp.mynetworks`;
    // RFC 5321 section 3.6.2 suggests 550, but log analyzers expect Postfix's 554.
    return new SmtpReply(554, text);
  }

  /** Null unless a client that may relay uses a sender outside smtp.sender_domains. */
  senderRefusal(client: string, user: string, sender: string): SmtpReply | null {
    const { senderDomains } = this.#settings;
    if (senderDomains.length === 0 || sender === '' || !this.isOwn(client, user)) return null;
    if (isInDomains(senderDomains, sender)) return null;
    const why = `${domainOf(sender)} is not in smtp.sender_domains`;
    return new SmtpReply(553, `5.7.1 Sender address rejected: ${why}`);
  }

  /** True if the recipient is in one of the relay domains. */
  isOurs(recipient: string): boolean {
    return isInDomains(this.#settings.relayDomains, recipient);
  }

  /**
   * True if the client may relay. A load balancer's own address is never trusted, since it stands
   * for an unidentified client (PROXY UNKNOWN).
   */
  isOwn(client: string, user: string): boolean {
    if (user !== '') return true;
    if (this.#balancers.isListedHost(client)) return false;
    return isInNetworks(this.#settings.mynetworks, client);
  }
}

function isInDomains(domains: readonly string[], address: string): boolean {
  const domain = domainOf(address);
  return domains.some(
    (one) => one === domain || domain.endsWith(one.startsWith('.') ? one : `.${one}`),
  );
}
