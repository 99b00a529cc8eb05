// What helios-proxy and a node agree on. Their connections are TLS with a key that both have from
// the store, so each end knows that the other one may use the store. The proxy first sends a line
// that says for whom it speaks. The rest is SMTP, as if the client had connected itself.

import type { ConnectionOptions } from 'node:tls';
import type { Store } from '../../client/connection/store.js';
import { script } from '../../client/jobs/lua.js';
import { systemEntropy } from '../../platform/entropy.js';
import type { MailKeys } from '../keys.js';
import * as lua from '../lua/texts.js';
import type { Purpose } from './ports.js';

/** The client of a proxy, and what other nodes know about its session. */
export interface ProxiedClient {
  /** Unique among all sessions of all proxies. */
  readonly session: string;
  /** Which connection of the session to a node this is, from 0. */
  readonly connection: number;
  /** Whether another node has greeted the client, and so counted its connection. */
  readonly isCounted: boolean;
  readonly address: string;
  readonly port: number;
  /** What the port of the proxy is for; a proxy before 0.3.0 has only one for relays. */
  readonly purpose?: Purpose;
  /** Whether the client uses TLS. */
  readonly tls: boolean;
  /** Who has logged in; empty for nobody. */
  readonly user: string;
  /** Messages of this session that were answered. */
  readonly messages: number;
  /** MAIL and RCPT commands that come first, and that another node has accepted before. */
  readonly repeated: number;
  /** It is the proxy itself, which wants to know whether the node takes mail. */
  readonly isCheck: boolean;
}

/** The first line is not longer. */
export const HELLO_BYTES_MAX = 4_096;
export const PROXY_IDENTITY = 'helios-proxy';

/**
 * Keys that are known to both ends need TLS 1.2. The cipher has forward secrecy. By default the
 * ends choose a curve that takes several times as long.
 */
export const PROXY_TLS = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  ecdhCurve: 'X25519',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
} as const satisfies ConnectionOptions;

const KEY_BYTES = 32;

const shareKey = script('share_key', lua.shareKey);

/** The key of the proxies and nodes that use one store. */
export class ProxyKey {
  readonly #store: Store;
  readonly #name: string;
  #bytes: Buffer | null = null;

  constructor(store: Store, keys: MailKeys) {
    this.#store = store;
    this.#name = keys.proxyKey;
  }

  /** Null until the store was reached. */
  get bytes(): Buffer | null {
    return this.#bytes;
  }

  /** Reads the key. The first one who finds none, or something else in its place, makes it. */
  async refresh(): Promise<void> {
    const own = this.#bytes ?? systemEntropy.bytes(KEY_BYTES);
    const reply = await this.#store.script(shareKey, [this.#name], [own.toString('hex')], 0);
    this.#bytes = Buffer.from(String(reply), 'hex');
  }
}
