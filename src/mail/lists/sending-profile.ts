// What the DNS check needs to know about a node: the public parts of its key files, and the
// addresses from which it delivers directly. A profile is too large for the heartbeat, which
// carries only its digest.

import { hash } from 'node:crypto';
import { isIP } from 'node:net';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { foldCase } from '../access/auth.js';
import type { SenderRule } from '../access/sender-rules.js';
import { domainOf } from '../address/domains.js';
import { isInNetworks, type Network, parseNetwork } from '../address/networks.js';
import { overflowOf, type PoolAddress } from '../deliver/routing/pools.js';
import { type Destination, Routing, type RoutingSettings } from '../deliver/routing/routing.js';
import { listKeys } from '../list-keys.js';
import type { PublicDkimKey } from '../list-types.js';
import type { DkimKey } from '../message/dkim.js';
import { publicPartOf } from './domain-record.js';

export interface SendingAddress {
  /** Empty if the node does not know its public address. */
  readonly address: string;
  readonly helo: string;
  readonly pool?: string;
  /** The private source address of a route whose public address is unknown. */
  readonly routeSource?: string;
}

export interface LoginSenders {
  readonly login: string;
  /** The senders that it may use; empty for any. */
  readonly senders: readonly string[];
}

/** A login that has a pool. */
export interface LoginRoute extends LoginSenders {
  readonly from: readonly SendingAddress[];
}

/** Where a node receives late bounces. */
export interface ReturnProfile {
  readonly domains: readonly string[];
  readonly hostname: string;
  readonly addresses: readonly string[];
  /** Set if the node replaces envelope senders by return addresses. */
  readonly setsPath?: true;
  /** Set if it does so only for these logins. */
  readonly logins?: readonly LoginSenders[] | undefined;
}

interface ProfileRoutes {
  readonly defaultRoute: readonly SendingAddress[];
  readonly recipientRoutes: readonly SendingAddress[];
  readonly senderRoutes: readonly (readonly [sender: string, from: readonly SendingAddress[]])[];
  readonly loginRoutes?: readonly LoginRoute[];
}

export interface SendingProfile extends ProfileRoutes {
  /** Only with bounces.return_domains. */
  readonly returns?: ReturnProfile;
  readonly keys: readonly (PublicDkimKey & { readonly domain: string })[];
  /** The domains from which the logins of the node's files may send. */
  readonly loginDomains?: readonly string[];
}

export interface ProfileSettings extends RoutingSettings {
  readonly hostname: string;
  readonly concurrency: number;
  readonly publicAddresses: readonly string[];
  readonly returnDomains: readonly string[];
  readonly returnPathLogins: readonly string[];
  readonly apiPort: number | null;
  readonly authSenders: readonly SenderRule[];
}

export const EMPTY_PROFILE: SendingProfile = {
  keys: [],
  defaultRoute: [],
  recipientRoutes: [],
  senderRoutes: [],
};

/** Longer than a failed node stays listed. */
export const PROFILE_TTL_MS = 5 * 86_400_000;
const REPUBLISH_MS = 600_000;
const RETRY_MS = 5_000;
/** The operating system chooses the source address. */
const ANY_SOURCE = '';
const UNROUTED = 'any@unrouted.invalid';
const PRIVATE_NETWORKS = `0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16
  172.16.0.0/12 192.168.0.0/16 ::/127 fc00::/7 fe80::/10`;

const privateNetworks = PRIVATE_NETWORKS.split(/\s+/).map(parseNetwork) as Network[];

function isPublic(address: string): boolean {
  return !isInNetworks(privateNetworks, address);
}

/**
 * Equal for nodes whose connections certainly come from the same addresses. Private addresses prove
 * nothing: containers on different hosts have the same.
 */
export function sourceId(
  settings: ProfileSettings & { readonly nodeId: string },
  interfaces: readonly string[],
): string {
  const routes = [...settings.nextHopRoutes, ...settings.nextHopSenderRoutes];
  const to = new Routing(settings).destinationOf(UNROUTED, UNROUTED);
  const bound = routes.flatMap(([, route]) => route.sourceAddresses ?? []);
  const addresses = publicAddressesOf(to, settings.publicAddresses, interfaces);
  const node = addresses.includes('') ? settings.nodeId : '';
  return digestOf(JSON.stringify([addresses, bound, node])).slice(0, 12);
}

export function sendingProfile(
  settings: ProfileSettings,
  dkimKeys: readonly DkimKey[],
  interfaces: readonly string[],
): SendingProfile {
  const keys = dkimKeys.map(({ domain, selector, privateKey }) => ({
    domain,
    ...publicPartOf(selector, privateKey),
  }));
  const { returnDomains: domains, hostname } = settings;
  const addresses = [...settings.publicAddresses, ...interfaces].map(canonicalIp);
  const setsPath = settings.apiPort !== null || settings.returnPathLogins.length > 0;
  const returns = domains.length > 0 && {
    returns: { domains, hostname, addresses, ...(setsPath && returnPathsOf(settings)) },
  };
  if (settings.concurrency === 0) return { ...EMPTY_PROFILE, keys, ...returns };
  const domainsOfLogins = senderDomains(settings.authSenders.map(({ sender }) => sender));
  const logins = domainsOfLogins.length > 0 && { loginDomains: domainsOfLogins };
  return { keys, ...returns, ...logins, ...routesOf(settings, interfaces) };
}

/** Any login may send over HTTP. */
function returnPathsOf(settings: ProfileSettings): Pick<ReturnProfile, 'setsPath' | 'logins'> {
  const { apiPort, returnPathLogins: names } = settings;
  if (apiPort !== null || names.includes('*')) return { setsPath: true };
  return { setsPath: true, logins: names.map(sendersOfLogins(settings)) };
}

function sendersOfLogins({ authSenders }: ProfileSettings): (login: string) => LoginSenders {
  const rules = Map.groupBy(authSenders, ({ user }) => foldCase(user));
  return (login) => ({
    login,
    senders: rules.get(foldCase(login))?.map(({ sender }) => sender) ?? [],
  });
}

export function maySendFrom({ senders }: LoginSenders, domain: string): boolean {
  return senders.length === 0 || senders.some((one) => one === '*' || one.endsWith(`@${domain}`));
}

/** The domains that sender rules name. A rule for any sender names none. */
export function senderDomains(senders: readonly string[]): string[] {
  return [...new Set(senders.filter((sender) => sender.includes('@')).map(domainOf))];
}

/** Resolves each route once. A node does this while it applies new settings, and greets nobody. */
function routesOf(settings: ProfileSettings, interfaces: readonly string[]): ProfileRoutes {
  const routing = new Routing(settings);
  const ofDefault = routing.destinationOf(UNROUTED, UNROUTED);
  const ofRecipients = settings.nextHopRoutes.map(([key]) =>
    routing.destinationOf(`any@${key.replace(/^\./, 'any-sub.')}`, UNROUTED),
  );
  const ofSenders = settings.nextHopSenderRoutes.map(([key]) =>
    routing.destinationOf(UNROUTED, key === '<>' ? '' : key),
  );
  const direct = [ofDefault, ...ofRecipients, ...ofSenders].filter(isDirect);
  const unlisted = unlistedSources(direct, settings);
  const addressesOfPool = (pool: string): SendingAddress[] => {
    const own = routing.pools.get(pool) ?? [];
    return [...own, ...(routing.pools.get(overflowOf(own) ?? '') ?? [])].map(sendingAddressOf);
  };
  const addressesOf = (to: Destination): SendingAddress[] => {
    if (!isDirect(to)) return [];
    if (to.pool !== undefined) return addressesOfPool(to.pool);
    const helo = to.helo ?? settings.hostname;
    const routeSource = to.sourceAddresses?.find((address) => unlisted.has(address));
    if (routeSource !== undefined) return [{ address: '', helo, routeSource }];
    return publicAddressesOf(to, settings.publicAddresses, interfaces).map((address) => ({
      address: canonicalIp(address),
      helo,
    }));
  };
  // A pool sends directly if any route of its mail leads to MX hosts.
  const hasDirectRecipients = ofRecipients.some(isDirect);
  const sendersOf = sendersOfLogins(settings);
  const loginRoutes = settings.nextHopLoginPools.map(([login, pool]) => ({
    ...sendersOf(login),
    from: direct.length > 0 ? addressesOfPool(pool) : [],
  }));
  return {
    ...(loginRoutes.length > 0 && { loginRoutes }),
    defaultRoute: addressesOf(ofDefault),
    recipientRoutes: distinct(ofRecipients.flatMap(addressesOf)),
    senderRoutes: settings.nextHopSenderRoutes.map(([key, { pool }], at) => {
      const to = ofSenders[at]!;
      if (pool === undefined) return [key, addressesOf(to)];
      return [key, hasDirectRecipients || isDirect(to) ? addressesOfPool(pool) : []];
    }),
  };
}

function isDirect({ host }: Destination): boolean {
  return host === null;
}

/**
 * The private source addresses of routes, unless next_hop.public_addresses has an address of that
 * IP version for each source behind NAT.
 */
function unlistedSources(direct: readonly Destination[], settings: ProfileSettings): Set<string> {
  const { nextHopSourceAddress: usual, publicAddresses } = settings;
  const sources = new Set(
    direct.flatMap(({ pool, sourceAddresses: bound = [] }) =>
      pool !== undefined ? [] : bound.length > 0 ? bound : [ANY_SOURCE],
    ),
  );
  const unlisted = [4, 6].flatMap((version) => {
    const isOfVersion = (address: string): boolean => isIP(address) === version;
    const hidden = [...sources].filter((address) => isOfVersion(address) && !isPublic(address));
    const needed = hidden.length + (sources.has(ANY_SOURCE) ? 1 : 0);
    return publicAddresses.filter(isOfVersion).length < needed ? hidden : [];
  });
  return new Set(unlisted.filter((address) => !usual.includes(address)));
}

function distinct(all: readonly SendingAddress[]): SendingAddress[] {
  return [...new Map(all.map((one) => [one.address || one.pool || one.routeSource, one])).values()];
}

function sendingAddressOf({ pool, publicAddress, heloName }: PoolAddress): SendingAddress {
  return { address: isPublic(publicAddress) ? publicAddress : '', helo: heloName, pool };
}

function publicAddressesOf(
  { sourceAddresses: bound = [] }: Destination,
  configured: readonly string[],
  interfaces: readonly string[],
): readonly string[] {
  if (bound.length > 0 && bound.every(isPublic)) return bound;
  if (configured.length > 0) return [...bound.filter(isPublic), ...configured];
  const local = bound.length > 0 ? bound : interfaces;
  const known = local.filter(isPublic);
  // A host with public IPv6 may still be behind NAT for IPv4.
  const ipv4 = local.filter((address) => isIP(address) === 4);
  const isBehindNat = known.length === 0 || (ipv4.length > 0 && !ipv4.some(isPublic));
  return isBehindNat ? [...known, ''] : known;
}

/** The addresses from which the node may deliver the mail of a sender domain. */
export function addressesFor(profile: SendingProfile, domain: string): SendingAddress[] {
  const routes = profile.senderRoutes.filter(([sender]) => sender.endsWith(`@${domain}`));
  const ofDomain = routes.find(([sender]) => sender === `@${domain}`);
  // A recipient's route chooses only the host for the mail of a pool.
  const isPooled = ofDomain !== undefined && routes.every(([, from]) => from[0]?.pool);
  const logins = profile.loginRoutes?.filter((login) => maySendFrom(login, domain)) ?? [];
  const all = [
    ...(isPooled ? [] : profile.recipientRoutes),
    ...logins.flatMap(({ from }) => from),
    ...routes.flatMap(([, from]) => from),
    ...(ofDomain ? [] : profile.defaultRoute),
  ];
  return distinct(all);
}

/** The addresses for these senders, and for those that have no route of their own. */
export function addressesOfSenders(
  profile: SendingProfile,
  isIncluded: (sender: string) => boolean,
): SendingAddress[] {
  const { defaultRoute, recipientRoutes, senderRoutes, loginRoutes = [] } = profile;
  const isWanted = (sender: string): boolean => sender.includes('@') && isIncluded(sender);
  return [
    ...recipientRoutes,
    ...loginRoutes.filter(({ senders }) => senders.some(isWanted)).flatMap(({ from }) => from),
    ...senderRoutes.filter(([sender]) => isWanted(sender)).flatMap(([, from]) => from),
    ...defaultRoute,
  ];
}

function digestOf(text: string): string {
  return hash('sha256', text, 'hex').slice(0, 32);
}

/** Null if the profile is missing or damaged. */
export async function readSendingProfile(
  store: JobStore,
  namespace: string,
  digest: string,
): Promise<SendingProfile | null> {
  if (digest === '') return EMPTY_PROFILE;
  const text = String(await store.command('get', listKeys(namespace).profile(digest)));
  return digestOf(text) === digest ? (JSON.parse(text) as SendingProfile) : null;
}

/** Keeps one profile in the store. Outdated profiles expire. */
export class ProfilePublisher {
  readonly digest: string;
  readonly #text: string;
  readonly #clock: Clock;
  #dueAt = 0;

  constructor(profile: SendingProfile, clock: Clock) {
    this.#text = JSON.stringify(profile);
    this.#clock = clock;
    this.digest = this.#text === JSON.stringify(EMPTY_PROFILE) ? '' : digestOf(this.#text);
  }

  /** Never rejects. The DNS check reports a missing profile. */
  async poll(store: JobStore, namespace: string): Promise<void> {
    if (this.digest === '' || this.#clock.monotonic() < this.#dueAt) return;
    this.#dueAt = this.#clock.monotonic() + REPUBLISH_MS;
    const key = listKeys(namespace).profile(this.digest);
    await store.command('set', key, this.#text, 'PX', PROFILE_TTL_MS).catch(() => {
      this.#dueAt = this.#clock.monotonic() + RETRY_MS;
    });
  }
}
