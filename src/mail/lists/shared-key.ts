// A random key that the programs of a mail cluster share through the store. The first to need it
// creates it, and a running program puts it back after a flush. Others only read it.
//
// Until the key is reserved, any user with `~*` can create or read it. The program that reserves it
// therefore replaces what it finds there.

import { classifyReply, hasErrorCode, isErrorReply } from '../../base/protocol/error-replies.js';
import { isDeclaredByDefault, type KeyDeclaration } from '../../base/protocol/key-declarations.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { type Entropy, systemEntropy } from '../../platform/crypto/entropy.js';
import * as lua from '../lua/texts.js';

export const SHARED_KEY_BYTES = 32;
export const HEX_KEY = /^[\da-f]{64}$/i;

const shareKey = script('share_key', lua.shareKey);

export class SharedKey {
  readonly #store: StoreCalls;
  readonly #storeKey: string;
  readonly #entropy: Entropy;
  readonly #declaration: KeyDeclaration;
  #secret: Buffer | null = null;
  #lastRead: string | null = null;
  /** True while the store may hold a key from before its reservation. */
  #isExposed = false;

  constructor(store: StoreCalls, storeKey: string, entropy = systemEntropy) {
    this.#store = store;
    this.#storeKey = storeKey;
    this.#entropy = entropy;
    this.#declaration = ['reserved', storeKey];
  }

  /** Null until the first successful refresh(). */
  get bytes(): Buffer | null {
    return this.#secret;
  }

  /** Resolves with the stored text, which may be empty or invalid. Creates nothing. */
  async read(): Promise<string> {
    if ((await this.#get()) === this.#lastRead) this.#store.declareKeys?.([this.#declaration]);
    else {
      await this.#protect();
      this.#lastRead = await this.#get();
    }
    return this.#lastRead;
  }

  /** Reads the key, and creates it if it is missing or invalid. False if nothing has changed. */
  async refresh(): Promise<boolean> {
    // Unlike the script, a read costs no log entry. The script repairs or reports any error.
    const stored = await this.#store.command('get', this.#storeKey).catch(() => null);
    if (stored === this.#secret?.toString('hex')) {
      this.#store.declareKeys?.([this.#declaration]);
      return false;
    }
    await this.#protect();
    const own = this.#secret ?? this.#entropy.bytes(SHARED_KEY_BYTES);
    const shared = await offerKey(this.#store, this.#storeKey, own.toString('hex'));
    this.#secret = Buffer.from(shared, 'hex');
    return true;
  }

  async #get(): Promise<string> {
    // MGET answers null for a key of another type.
    const [text] = (await this.#store.command('mget', this.#storeKey)) as (string | null)[];
    return text ?? '';
  }

  async #protect(): Promise<void> {
    await this.#reserve();
    if (this.#isExposed) await this.#store.command('del', this.#storeKey);
    this.#isExposed = false;
  }

  async #reserve(): Promise<void> {
    if (isDeclaredByDefault(this.#declaration)) return;
    try {
      const added = await this.#store.command('keyrules', 'declare', ...this.#declaration);
      if (added === 1) this.#isExposed = true;
    } catch (error) {
      // Only a new rule has an outcome that can be unknown.
      const reply = error instanceof StoreUnavailableError ? error.cause : error;
      if (hasErrorCode(reply, 'UNKNOWN')) this.#isExposed = true;
      // Redis and Valkey do not know the command.
      if (!isErrorReply(error) || classifyReply(error) !== 'permanent') throw error;
    }
  }
}

/** Stores `candidate` unless the store has a valid key, and resolves with the key. Both are hex. */
export async function offerKey(
  store: JobStore,
  storeKey: string,
  candidate: string,
): Promise<string> {
  return String(await store.script(shareKey, [storeKey], [candidate]));
}
