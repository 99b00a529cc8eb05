// What mail nodes reach over the network: DNS, the providers' hosts, and a webhook endpoint.

import type { SocketTarget } from '../../../src/mail/platform/dial.js';
import type { Dns, DnsResolverOptions } from '../../../src/mail/platform/dns.js';
import type { HttpCall, HttpReply } from '../../../src/platform/http/http-client.js';
import type { SimLoop } from '../runtime/loop.js';
import type { SimProcess } from '../runtime/process.js';
import { Chance } from './chance.js';
import type { Ledger } from './ledger.js';
import { type Caller, type MailHost, Provider } from './provider.js';
import { ProviderSession } from './provider-session.js';
import { SimSocket } from './socket.js';
import type { HistoryEvent } from './store-view.js';

/** An `empty` resolver denies that any name exists. */
export type ResolverState = 'working' | 'silent' | 'refusing' | 'empty';

export class WebhookEndpoint {
  /** The probability that a request gets the status 503. */
  failureRate = 0;
  /** Selects events that always get the status 500. */
  rejects: (event: HistoryEvent) => boolean = () => false;
  /** The acknowledged events, with repeats. */
  readonly events: HistoryEvent[] = [];
}

const DNS_MS = 3;
const TTL_SECONDS = 300;
const HTTP_MS = 20;

export class Internet {
  readonly providers = new Map<string, Provider>();
  readonly webhook = new WebhookEndpoint();
  /** The IDs that each login's own webhook has acknowledged. It fails as often as `webhook`. */
  readonly loginWebhooks = new Map<string, Set<string>>();
  readonly #loop: SimLoop;
  readonly #ledger: Ledger;
  readonly #chance: Chance;
  readonly #hosts = new Map<string, { provider: Provider; host: MailHost }>();

  constructor(loop: SimLoop, ledger: Ledger) {
    this.#loop = loop;
    this.#ledger = ledger;
    this.#chance = new Chance(loop.newRng());
  }

  /** Registers a domain with one MX host for each priority. */
  addProvider(domain: string, priorities: readonly number[] = [10]): Provider {
    const hosts = priorities.map(
      (priority, at): MailHost => ({
        name: `mx${at + 1}.${domain}`,
        address: `198.18.${this.providers.size}.${at + 1}`,
        priority,
        state: 'up',
        isStale: false,
      }),
    );
    const provider = new Provider(domain, hosts, this.#loop, this.#ledger);
    this.providers.set(domain, provider);
    for (const host of hosts) {
      this.#hosts.set(host.name, { provider, host }).set(host.address, { provider, host });
    }
    return provider;
  }

  /** Without `caller`, a firewall drops the packets. */
  dial(process: SimProcess, target: SocketTarget, caller: Caller | null): SimSocket {
    const latencyMs = this.#chance.between(2, 20);
    const socket = new SimSocket(process, latencyMs);
    const address = 'host' in target ? target.host : target.path;
    this.#loop.after(latencyMs, () => {
      const found = this.#hosts.get(address);
      if (caller === null || found === undefined || found.host.state === 'silent') {
        this.#ledger.count('connection timeout');
      } else if (found.host.state === 'down') {
        this.#ledger.count('connection refused');
        socket.fail('ECONNREFUSED', `connect ECONNREFUSED ${address}:25`);
      } else new ProviderSession(found.provider, found.host, caller, socket);
    });
    return socket;
  }

  dnsOf(process: SimProcess, stateOf: () => ResolverState): Dns {
    const ask = <T>(name: string, records: T[], timeoutMs: number): Promise<T[]> =>
      new Promise((resolve, reject) => {
        const state = stateOf();
        const exists = this.providers.has(name) || this.#hosts.has(name);
        const missing = exists ? 'ENODATA' : 'ENOTFOUND';
        const codes = { working: missing, silent: 'ETIMEOUT', refusing: 'ECONNREFUSED' };
        const code = state === 'empty' ? 'ENOTFOUND' : codes[state];
        if (state !== 'working') this.#ledger.count('DNS failure');
        const answer = (): void => {
          if (state === 'working' && records.length > 0) resolve(records);
          else reject(Object.assign(new Error(`query ${code} ${name}`), { code }));
        };
        // Not a timer of the process: a lookup that is under way is no leak.
        this.#loop.after(state === 'silent' ? timeoutMs : DNS_MS, () => process.receive(0, answer));
      });
    const addressesOf = (name: string): string[] => {
      const host = this.#hosts.get(name)?.host;
      return host === undefined ? [] : [host.address];
    };
    const exchangersOf = (domain: string) =>
      (this.providers.get(domain)?.hosts ?? []).map(({ name, priority }) => ({
        exchange: name,
        priority,
      }));
    return {
      resolver({ timeoutMs, tries }: DnsResolverOptions) {
        const none = (name: string): Promise<never[]> => ask(name, [], timeoutMs * tries);
        return {
          resolve4: (name) => ask(name, addressesOf(name), timeoutMs * tries),
          resolveMx: (name) => ask(name, exchangersOf(name), timeoutMs * tries),
          resolveWithTtl(name, family) {
            const records = addressesOf(name).map((address) => ({ address, ttl: TTL_SECONDS }));
            return ask(name, family === 4 ? records : [], timeoutMs * tries);
          },
          resolve6: none,
          resolveTxt: none,
          resolvePtr: none,
          resolve: none,
          reverse: none,
          cancel() {},
        };
      },
      lookup: async (name) =>
        (await ask(name, addressesOf(name), 5_000)).map((address) => ({ address })),
    };
  }

  /** Serves the webhook endpoint, and a content filter that rewrites every subject. */
  async request(process: SimProcess, url: object, call: HttpCall): Promise<HttpReply> {
    let status = 200;
    let body = '';
    if (url instanceof URL && url.pathname === '/checkv2') {
      for await (const chunk of call.body as AsyncIterable<Uint8Array>) void chunk;
      body = JSON.stringify({ action: 'rewrite subject', subject: 'filtered' });
    } else if (this.#chance.of(this.webhook.failureRate)) {
      this.#ledger.count('webhook failure');
      status = 503;
    } else if (url instanceof URL && url.pathname.startsWith('/logins/')) {
      this.#ledger.count('event for a login');
      this.loginWebhooks.get(url.pathname.split('/')[2]!)!.add(String(call.headers!['svix-id']));
    } else {
      const event: HistoryEvent = JSON.parse(String(call.body)).data;
      if (this.webhook.rejects(event)) status = 500;
      else this.webhook.events.push(event);
    }
    await new Promise<void>((resolve) => process.receive(HTTP_MS, resolve));
    return { status, headers: {}, body: Buffer.from(body) };
  }
}
