// Advertises and finds store nodes with DNS-SD over multicast DNS (RFC 6762, RFC 6763), on IPv4.
// Nothing here is authenticated. The library is loaded on first use.

import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { setImmediate as afterPoll, setTimeout as sleep } from 'node:timers/promises';
import type { Bonjour } from 'bonjour-service';

export interface Advertisement {
  /** The discovery name of the cluster. */
  readonly name: string;
  /** The plaintext client port; 0 if there is none. */
  readonly port: number;
  /** The TLS client port; 0 if there is none. */
  readonly tlsPort: number;
}

export interface MdnsCandidate extends Advertisement {
  readonly host: string;
}

const MULTICAST_GROUP = '224.0.0.251';
const MDNS_PORT = 5353;
const SERVICE_TYPE = 'helios';
/** How long a lookup collects responses. */
const LOOKUP_MS = 300;
const CANDIDATES_MAX = 256;
const WILDCARD_HOSTS = ['', '0.0.0.0', '::'];

/**
 * Opens the library on one interface. With its own socket, the library would send only along the
 * default route, and would crash the process if the port cannot be bound.
 */
async function openOnInterface(address: string): Promise<Bonjour> {
  const { Bonjour } = await import('bonjour-service');
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  try {
    await once(socket.bind(MDNS_PORT), 'listening');
    socket.addMembership(MULTICAST_GROUP, address);
    socket.setMulticastInterface(address);
    socket.setMulticastTTL(255);
  } catch (error) {
    socket.close();
    throw error;
  }
  // The library passes these to multicast-dns, but its types omit them.
  const options: object = { socket, bind: false, multicast: false };
  // A response that cannot be sent is like a lost packet: the client queries again.
  return new Bonjour(options, () => {});
}

/** Rejects only if none of the interfaces can be used. */
async function openOnInterfaces(addresses: readonly string[]): Promise<Bonjour[]> {
  const results = await Promise.allSettled(addresses.map(openOnInterface));
  const opened = results.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
  if (opened.length > 0) return opened;
  const [first] = results;
  throw first?.status === 'rejected' ? first.reason : new Error('no interface has an IPv4 address');
}

/** The first IPv4 address of each interface. */
function interfaceAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap(
    (addresses) => addresses?.find(({ family }) => family === 'IPv4')?.address ?? [],
  );
}

/** The IPv4 addresses of a server that listens on `hosts`. */
async function listeningAddresses(hosts: readonly string[]): Promise<string[]> {
  if (hosts.some((host) => WILDCARD_HOSTS.includes(host))) {
    const all = interfaceAddresses();
    const external = all.filter((address) => !address.startsWith('127.'));
    return external.length > 0 ? external : all;
  }
  const found = await Promise.all(hosts.map((host) => lookup(host, { all: true })));
  return found.flat().flatMap(({ address, family }) => (family === 4 ? [address] : []));
}

/** Answers queries on the interfaces where the node accepts clients. */
export class MdnsResponder {
  readonly #advertisement: Advertisement;
  readonly #listenHosts: readonly string[];
  #advertisedAddresses = '';
  #responders: readonly Bonjour[] = [];
  #isClosed = false;

  constructor(advertisement: Advertisement, listenHosts: readonly string[]) {
    this.#advertisement = advertisement;
    this.#listenHosts = listenHosts;
  }

  /** Starts advertising. Call it again to pick up changed network interfaces. */
  async update(): Promise<void> {
    const addresses = await listeningAddresses(this.#listenHosts);
    if (this.#responders.length > 0 && addresses.join() === this.#advertisedAddresses) return;
    this.#stopAdvertising();
    this.#responders = await openOnInterfaces(addresses);
    this.#advertisedAddresses = addresses.join();
    if (this.#isClosed) this.#stopAdvertising();
    const { name, port, tlsPort } = this.#advertisement;
    for (const bonjour of this.#responders) {
      // A random name needs no probing, and cannot conflict with the machine's own responder.
      const instance = `helios-${randomBytes(8).toString('hex')}`;
      bonjour.publish({
        name: instance,
        host: `${instance}.local`,
        type: SERVICE_TYPE,
        port: port || tlsPort,
        txt: { name, port, tls: tlsPort },
        probe: false,
        disableIPv6: true,
      });
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#stopAdvertising();
  }

  #stopAdvertising(): void {
    for (const bonjour of this.#responders) bonjour.unpublishAll(() => bonjour.destroy());
    this.#responders = [];
  }
}

/** Queries every interface once. A candidate's host is the source address of its response. */
export async function findCandidates(names: readonly string[]): Promise<MdnsCandidate[]> {
  const opened = await openOnInterfaces(interfaceAddresses());
  const found = new Map<string, MdnsCandidate>();
  for (const bonjour of opened) {
    bonjour.find({ type: SERVICE_TYPE }, ({ referer, txt }) => {
      const name = String(txt?.name);
      if (referer === undefined || !names.includes(name) || found.size >= CANDIDATES_MAX) return;
      const host = referer.address;
      const candidate = { name, host, port: parsePort(txt.port), tlsPort: parsePort(txt.tls) };
      found.set(JSON.stringify(candidate), candidate);
    });
  }
  await sleep(LOOKUP_MS);
  // After a stall, the timer fires before the responses that arrived meanwhile are read.
  await afterPoll();
  for (const bonjour of opened) bonjour.destroy();
  return [...found.values()];
}

function parsePort(text: unknown): number {
  const port = Number(text);
  return Number.isInteger(port) && port > 0 && port <= 65_535 ? port : 0;
}
