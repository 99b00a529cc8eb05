// The export `helios-atlas/store`: a connection for the job and coordination libraries, with the
// failover, discovery and zone preference of an SMTP node.

import { OperationalError, reasonOf } from '../../base/errors.js';
import {
  aBoolean,
  aFunction,
  anyValue,
  aString,
  type OptionKinds,
  requireOptions,
} from '../../base/library/options.js';
import type { LogFields, Logger } from '../../observe/logger.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { callPathOf } from '../calls/call-path.js';
import { warnProcess } from '../calls/key-declarer.js';
import { TIMES } from '../calls/times.js';
import type { JobStore } from '../jobs/store.js';
import { libraryClock } from '../platform/library-clock.js';
import { Store, type StoreCredentials } from './store.js';
import { describeStore, discoverySecretProblem, parseStoreUrl, splitSecrets } from './store-url.js';

export type { StoreCredentials };

export interface ConnectOptions {
  /** Prefer store nodes with this `availability_zone`. */
  readonly zone?: string | undefined;
  /** Also fail over to Helios members that the URL does not list. Default: true */
  readonly learnMembers?: boolean | undefined;
  /** The store's `discovery.secret`. Required for a `+mdns` URL. */
  readonly discoverySecret?: string | undefined;
  /** For `valkeys://`. Certificates and the key are PEM text. `verify` defaults to true. */
  readonly tls?: {
    readonly ca?: string | undefined;
    readonly cert?: string | undefined;
    readonly key?: string | undefined;
    readonly verify?: boolean | undefined;
  };
  /** Rejects unless a connection succeeds within this time. Default: start without the store */
  readonly connectTimeoutMs?: number | undefined;
  /** How long to wait for each reply. Default: 5,000 */
  readonly commandTimeoutMs?: number | undefined;
  /** Called when the store is unreachable or may evict keys, or the zone has no healthy node. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

export interface StoreConnection extends JobStore {
  /** False while the connection is being restored. */
  readonly up: boolean;
  /** Sets the credentials for later reconnections. `onWarning` reports if they do not work. */
  useCredentials(credentials: StoreCredentials): void;
  /** Closes all connections, and stops the queues, schedules and watches that use this store. */
  close(): void;
}

const OPTION_KINDS: OptionKinds<ConnectOptions> = {
  zone: aString,
  learnMembers: aBoolean,
  discoverySecret: aString,
  tls: anyValue,
  connectTimeoutMs: anyValue,
  commandTimeoutMs: anyValue,
  onWarning: aFunction,
};
const SYNONYMS = { ca: 'tls.ca', cert: 'tls.cert', key: 'tls.key', verify: 'tls.verify' };
const TLS_KINDS: OptionKinds<NonNullable<ConnectOptions['tls']>> = {
  ca: anyValue,
  cert: anyValue,
  key: anyValue,
  verify: aBoolean,
};
const TLS_SYNONYMS = { rejectUnauthorized: 'verify' };

function requireConnectOptions(options: ConnectOptions): void {
  try {
    requireOptions('E_CONFIG', 'connectStore(url, options)', options, OPTION_KINDS, SYNONYMS);
    // `tls: true` says what the URL says.
    if (options.tls === undefined || (options.tls as unknown) === true) return;
    requireOptions('E_CONFIG', 'connectStore(url, { tls })', options.tls, TLS_KINDS, TLS_SYNONYMS);
  } catch (error) {
    throw new TypeError(reasonOf(error));
  }
}

/**
 * Connects to a store, and reconnects automatically until close() is called. `url` has the same
 * syntax as the `store.url` setting. If the store is down, it resolves after eight seconds.
 *
 * @throws TypeError if the URL or an option is invalid.
 * @throws `E_STORE_DOWN` if the login or a certificate is refused, or after `connectTimeoutMs`.
 * @example
 * const store = await connectStore('valkey://node1:6379,node2:6379,node3:6379');
 * const queue = new JobQueue(store, 'emails');
 */
export async function connectStore(
  url: string,
  options: ConnectOptions = {},
): Promise<StoreConnection> {
  requireConnectOptions(options);
  const {
    zone = '',
    tls = {},
    connectTimeoutMs = TIMES.failover,
    commandTimeoutMs = TIMES.command,
  } = options;
  const address = parseStoreUrl(url);
  if (typeof address === 'string') throw new TypeError(address);
  const discoverySecrets = splitSecrets(options.discoverySecret);
  const problem = discoverySecretProblem(address, discoverySecrets);
  if (problem !== null) throw new TypeError(`discoverySecret ${problem}`);
  if (options.tls !== undefined && !address.tls) {
    throw new TypeError('tls is set for a plaintext URL; expected valkeys://');
  }
  for (const [name, ms] of Object.entries({ connectTimeoutMs, commandTimeoutMs })) {
    if (!(ms > 0 && ms < 2 ** 30))
      throw new TypeError(`${name} is ${ms}; expected 1 ms to 12 days`);
  }
  let lastReason = 'no answer in time';
  const warn = (event: string, { reason }: LogFields = {}): void => {
    if (reason !== undefined) lastReason = String(reason);
    options.onWarning?.(reason === undefined ? event : `${event}: ${lastReason}`);
  };
  const log: Logger = { child: () => log, debug() {}, info() {}, warn, error: warn };
  const store = new Store({
    address,
    zone,
    discoverySecrets,
    cluster: false,
    commandTimeoutMs,
    tls: { ca: tls.ca, cert: tls.cert, key: tls.key, verify: tls.verify ?? true },
    clientName: 'helios-library',
    learnsMembers: options.learnMembers ?? true,
    clock: libraryClock,
    log,
    onKeyRisk: options.onWarning ?? warnProcess,
    observe: () => {},
  });
  if (await store.waitUntilUp(connectTimeoutMs)) {
    await settledWithin(libraryClock, store.nodeChecked, TIMES.survey);
    return store;
  }
  const text = `cannot reach ${describeStore(address)}: ${store.setupProblem ?? lastReason}`;
  if (options.connectTimeoutMs !== undefined || store.setupProblem !== null) {
    store.close();
    throw new OperationalError('E_STORE_DOWN', text);
  }
  // The store already counts as down, so the first calls do not wait.
  callPathOf(store).shards.noteFailure('', libraryClock.monotonic() - TIMES.failover, text);
  if (options.onWarning === undefined) process.emitWarning(`${text}; retrying`, 'HeliosWarning');
  return store;
}
