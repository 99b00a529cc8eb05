// Encrypts records with AES-256-GCM under `lists.secret`, as `<secret ID>.<base64>`. A record is
// bound to its name, so it cannot be copied to another name.

import { createHmac, hkdfSync, randomBytes } from 'node:crypto';
import { type Kind, kind, list } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { NONCE_BYTES, seal, unseal } from '../../platform/crypto/aes-gcm.js';

const SECRET_LENGTH_MIN = 32;

/** The store holds the IDs, against which a short secret could be brute-forced. */
export const listSecrets: Kind<readonly string[]> = list(
  kind(
    'text',
    `at least ${SECRET_LENGTH_MIN} random characters, as from openssl rand -hex 32`,
    (text) => {
      if (/\s/.test(text)) return new InvalidValue('has a space');
      return text.length < SECRET_LENGTH_MIN ? new InvalidValue('is too short') : text;
    },
  ),
);

export class Sealer {
  readonly #keyById = new Map<string, Buffer>();
  readonly #fingerprintKey: Buffer;
  readonly #macKeyById = new Map<string, Buffer>();
  readonly #proxyKeyById = new Map<string, Buffer>();

  /** `secrets` is not empty. */
  constructor(secrets: readonly string[]) {
    for (const secret of secrets) {
      const id = derive(secret, 'id').toString('hex', 0, 6);
      this.#keyById.set(id, derive(secret, 'records'));
      this.#macKeyById.set(id, derive(secret, 'macs'));
      this.#proxyKeyById.set(id, derive(secret, 'proxies'));
    }
    this.#fingerprintKey = derive(secrets[0]!, 'fingerprints');
  }

  /** Public identifiers of the secrets, in the configured order. */
  get ids(): string[] {
    return [...this.#keyById.keys()];
  }

  seal(name: string, text: string, secretId: string): string {
    const nonce = randomBytes(NONCE_BYTES);
    const bytes = Buffer.concat([nonce, seal(this.#keyById.get(secretId)!, nonce, text, name)]);
    return `${secretId}.${bytes.toString('base64')}`;
  }

  /** Null if the record is damaged, or was sealed for another name or with an unknown secret. */
  open(name: string, sealed: string): string | null {
    const id = secretIdOf(sealed);
    const key = this.#keyById.get(id);
    const bytes = Buffer.from(sealed.slice(id.length + 1), 'base64');
    if (key === undefined) return null;
    try {
      return String(unseal(key, bytes.subarray(0, NONCE_BYTES), bytes.subarray(NONCE_BYTES), name));
    } catch {
      return null;
    }
  }

  /** One MAC per secret, so that any shared secret verifies the text during a rotation. */
  macs(text: string): string[] {
    return this.ids.map((id) => this.mac(text, id)!);
  }

  /** Null for an unknown secret. */
  mac(text: string, secretId: string): string | null {
    const key = this.#macKeyById.get(secretId);
    return key === undefined ? null : createHmac('sha256', key).update(text).digest('base64url');
  }

  /** The key of the connections between proxies and nodes. Null for an unknown secret. */
  proxyKey(secretId: string): Buffer | null {
    return this.#proxyKeyById.get(secretId) ?? null;
  }

  /** A keyed hash, which is safe to write to the store. */
  fingerprint(text: string): string {
    return createHmac('sha256', this.#fingerprintKey).update(text).digest('base64url');
  }
}

export function secretIdOf(sealed: string): string {
  return sealed.split('.', 1)[0]!;
}

function derive(secret: string, purpose: string): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, 'helios mail lists', purpose, 32));
}
