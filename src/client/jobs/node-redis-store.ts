// Adapts a client of node-redis, which is the package `redis`.

import { exists, getKeyIndexes } from '@ioredis/commands';
import { OperationalError } from '../../base/errors.js';
import { argumentError } from '../../base/library/options.js';
import { hasReplyText } from '../../base/protocol/error-replies.js';
import { keySlot } from '../../base/protocol/key-slot.js';
import type { DeclareKeys } from '../calls/key-declarer.js';
import type { CloseNotifier } from '../calls/store-lifecycle.js';
import type { Script } from './lua.js';
import { declarerOfClient, evaluate, type JobStore, type StoreValue } from './store.js';

/** What the results of createClient(), createSentinel() and createCluster() have in common. */
export interface NodeRedisClient {
  readonly isOpen: boolean;
  sendCommand(...parameters: never[]): Promise<unknown>;
}

interface NodeRedisVariants extends NodeRedisClient {
  sendCommand(...parameters: unknown[]): Promise<unknown>;
  readonly isReady?: boolean;
  /** The option `keyPrefix`, which only this property has in every kind of client. */
  readonly _keyPrefix?: string | Buffer;
  readonly slots?: readonly { readonly master: { readonly address: string } }[];
}

/** The reply type of strings, which is their first byte in RESP. */
const BLOB_STRING = 36;

/**
 * A store for rate limiters. The caller connects and closes the client.
 *
 * @example
 * const store = new NodeRedisStore(await createClient().connect());
 */
export class NodeRedisStore implements JobStore {
  readonly isCluster: boolean;
  readonly lifecycle: CloseNotifier;
  readonly declareKeys: DeclareKeys;
  readonly #client: NodeRedisVariants;
  /** sendCommand() does not apply it. */
  readonly #keyPrefix: string;

  constructor(client: NodeRedisClient) {
    if (typeof client?.isOpen !== 'boolean') {
      throw argumentError('E_CONFIG', 'new NodeRedisStore(client)', client, 'a node-redis client');
    }
    this.#client = client;
    this.#keyPrefix = String(this.#client._keyPrefix ?? '');
    this.declareKeys = declarerOfClient(client, this, this.#keyPrefix);
    this.isCluster = 'getSlotMaster' in client;
    this.lifecycle = {
      get isClosed() {
        return !client.isOpen;
      },
      onClose: () => {},
    };
  }

  get isReconnecting(): boolean {
    return this.#client.isReady === false;
  }

  shardOf(key: string): string | undefined {
    const slot = keySlot(Buffer.from(this.#keyPrefix + key).toString('latin1'));
    return this.#client.slots?.[slot]?.master.address;
  }

  script(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<unknown> {
    const stored = keys.map((key) => this.#keyPrefix + key);
    return evaluate(
      { call: (...words) => this.#send(stored[0], words) },
      script,
      stored,
      args,
      this,
    );
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    const keyIndexes = exists(name) ? getKeyIndexes(name, [...args]) : [];
    const stored = args.map((arg, at) =>
      typeof arg === 'string' && keyIndexes.includes(at) ? this.#keyPrefix + arg : arg,
    );
    return this.#send(stored[0], [name, ...stored]);
  }

  async bytes(key: string): Promise<Buffer | null> {
    const options = { typeMapping: { [BLOB_STRING]: Buffer } };
    const stored = this.#keyPrefix + key;
    return (await this.#send(stored, ['get', stored], options)) as Buffer | null;
  }

  openWaiter(): never {
    const text = 'job queues do not support node-redis; expected connectStore(url) or ioredis';
    throw new OperationalError('E_CONFIG', text);
  }

  async #send(
    key: StoreValue | undefined,
    words: readonly StoreValue[],
    options?: object,
  ): Promise<unknown> {
    const client = this.#client;
    const args = words.map((word) => (typeof word === 'number' ? String(word) : word));
    try {
      if (this.isCluster) return await client.sendCommand(key, false, args, options);
      if ('getMasterNode' in client) return await client.sendCommand(false, args, options);
      return await client.sendCommand(args, options);
    } catch (error) {
      // The libraries know an error reply by the name that ioredis gives it.
      throw hasReplyText(error) ? Object.assign(error, { name: 'ReplyError' }) : error;
    }
  }
}
