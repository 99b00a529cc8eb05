// Session tokens. The issuing member signs a token with its private key, and any member can verify
// it against the roster. Private keys are in neither the keyspace nor backups, so access to those
// is not enough to forge a token.
//
// A token is revoked on logout, and when its user is deleted, disabled or given a new password.

import { BoundedMap } from '../../base/collections/bounded-map.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { User } from '../../store/machine/acl/users.js';
import { endLoginCommand } from '../../store/server/acl/user-writes.js';
import type { Server } from '../../store/server/server.js';
import { writeCommon } from '../group-calls.js';

/** Signs with this member's key. Implemented by PeerNet. */
export interface Signer {
  /** The key's fingerprint. */
  readonly key: string;
  sign(purpose: string, text: string): string;
  /** Fingerprint of the key that signed the text; empty if the signature is not valid. */
  signerOf(signature: string, purpose: string, text: string): string;
}

export interface Token {
  readonly id: string;
  /** The generation of the user's revocation list when the token was issued. */
  readonly generation: number;
  /** The user's number, which is never reused. */
  readonly user: number;
  readonly name: string;
  readonly passwordSince: number;
  readonly cluster: string;
  /** Unix time in ms. */
  readonly expires: number;
}

interface VerifiedToken {
  readonly token: Token;
  /** Key fingerprint of the member that signed the token. */
  readonly signer: string;
}

const SIGNING_PURPOSE = 'helios http token';
export const TOKEN_TTL_MS = 12 * 3600 * 1000;
const TOKEN_LENGTH_MAX = 4096;
const CACHED_TOKENS_MAX = 10_000;

export class Tokens {
  readonly #server: Server;
  readonly #signer: Signer;
  readonly #entropy: Entropy;
  /** Caches verified tokens, because verifying a signature takes about 0.1 ms. */
  readonly #verifiedTokens = new BoundedMap<VerifiedToken>(CACHED_TOKENS_MAX);

  constructor(server: Server, signer: Signer, entropy: Entropy) {
    this.#server = server;
    this.#signer = signer;
    this.#entropy = entropy;
  }

  issue({ number: user, name, passwordSince, endedLogins }: User): string {
    const token: Token = {
      id: this.#entropy.bytes(16).toString('hex'),
      generation: endedLogins.generation,
      user,
      name,
      passwordSince,
      cluster: this.#clusterId,
      expires: Math.ceil(this.#server.group.now()) + TOKEN_TTL_MS,
    };
    const text = Buffer.from(JSON.stringify(token)).toString('base64url');
    // The signature has two parts in base64.
    return `${text}.${this.#signer.sign(SIGNING_PURPOSE, text).replace(' ', '.')}`;
  }

  /** Returns the token and its user, or null if the token is invalid. */
  check(text: string): { token: Token; user: User } | null {
    const verified = this.#verifiedTokens.get(text) ?? this.#verify(text);
    if (verified === null) return null;
    const { token, signer } = verified;
    const user = this.userOf(token);
    return user !== null && this.#isMember(signer) ? { token, user } : null;
  }

  /** Null if the token has expired or was revoked. */
  userOf(token: Token): User | null {
    const user = this.#server.access.users.find(token.name);
    if (user === undefined || !belongsTo(token, user) || !user.rules.enabled) return null;
    if (token.expires <= this.#server.group.now() || token.cluster !== this.#clusterId) return null;
    return user.endedLogins.has(token.id, token.generation) ? null : user;
  }

  /** Revokes a token on all nodes. Rejects with a ReplyError if the write fails. */
  revoke({ user, id, expires }: Token): Promise<void> {
    return writeCommon(this.#server, endLoginCommand(user, id, expires));
  }

  #isMember(key: string): boolean {
    return key === this.#signer.key || this.#server.group.hasMemberWithKey(key);
  }

  get #clusterId(): string {
    return this.#server.group.clusterId;
  }

  #verify(text: string): VerifiedToken | null {
    if (text.length > TOKEN_LENGTH_MAX) return null;
    const [payload = '', ...signature] = text.split('.');
    const signer = this.#signer.signerOf(signature.join(' '), SIGNING_PURPOSE, payload);
    // A valid signature is not enough: the key must belong to a member.
    if (signer === '' || !this.#isMember(signer)) return null;
    const token = JSON.parse(Buffer.from(payload, 'base64url').toString()) as Token;
    const verified = { token, signer };
    this.#verifiedTokens.set(text, verified);
    return verified;
  }
}

function belongsTo(
  { user, passwordSince }: Token,
  { number, passwordSince: since }: User,
): boolean {
  return user === number && passwordSince === since;
}
