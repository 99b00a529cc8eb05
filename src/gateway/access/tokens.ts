// Tokens of users who have logged in. A token is a statement that the member which issued it has
// signed with its key. Every member can check it, since the cluster knows the keys of its members.
// Nobody can make one who can write all keys, or has a backup: the private keys are in neither.
//
// A token ends when it expires, with a logout, and when its user is deleted, switched off or gets
// another password.

import { REVOKED_LOGINS_LEVEL } from '../../base/feature-levels.js';
import type { Entropy } from '../../platform/entropy.js';
import type { User } from '../../store/machine/acl/users.js';
import { endLoginCommand, setAgainCommand } from '../../store/server/acl/user-writes.js';
import type { Server } from '../../store/server/server.js';
import { write, writeCommon } from '../group-calls.js';

/** The key of this member; PeerNet implements it. */
export interface Signer {
  /** Its fingerprint. */
  readonly key: string;
  sign(purpose: string, text: string): string;
  /** Fingerprint of the key that signed the text; empty if the signature is not valid. */
  signerOf(signature: string, purpose: string, text: string): string;
}

export interface Token {
  readonly id: string;
  /** Of EndedLogins. */
  readonly generation: number;
  /** Number of the user, which no later user gets. */
  readonly user: number;
  readonly name: string;
  readonly passwordSince: number;
  readonly cluster: string;
  /** ms since 1970. */
  readonly expires: number;
}

interface Checked {
  readonly token: Token;
  /** Fingerprint of the member that signed it. */
  readonly signer: string;
}

const PURPOSE = 'helios http token';
export const TOKEN_MS = 12 * 3600 * 1000;
const LENGTH_MAX = 4096;
const CHECKED_MAX = 10_000;

export class Tokens {
  readonly #server: Server;
  readonly #signer: Signer;
  readonly #entropy: Entropy;
  /** Signatures that were checked; checking one takes about 0.1 ms. */
  readonly #checked = new Map<string, Checked>();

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
      cluster: this.#cluster,
      expires: Math.ceil(this.#server.group.now()) + TOKEN_MS,
    };
    const text = Buffer.from(JSON.stringify(token)).toString('base64url');
    // The signature has two parts in base64.
    return `${text}.${this.#signer.sign(PURPOSE, text).replace(' ', '.')}`;
  }

  /** The token and its user, if it is valid. */
  check(text: string): { token: Token; user: User } | null {
    const checked = this.#checked.get(text) ?? this.#read(text);
    if (checked === null) return null;
    const { token, signer } = checked;
    const user = this.userOf(token);
    return user !== null && this.#isMember(signer) ? { token, user } : null;
  }

  /** Null if the token has ended. */
  userOf(token: Token): User | null {
    const user = this.#server.access.users.find(token.name);
    if (user === undefined || !isOf(token, user) || !user.rules.enabled) return null;
    if (token.expires <= this.#server.group.now() || token.cluster !== this.#cluster) return null;
    return user.endedLogins.has(token.id, token.generation) ? null : user;
  }

  /**
   * Ends a login on all nodes. Members of an older version do not know ended logins, only when a
   * password was set: as long as there are any, all logins of the user end. Rejects with a
   * ReplyError if the cluster cannot write.
   */
  async end({ user: number, name, id, expires }: Token): Promise<void> {
    const { access, group } = this.#server;
    const { users } = access;
    if (users.level >= REVOKED_LOGINS_LEVEL) {
      return writeCommon(this.#server, endLoginCommand(number, id, expires));
    }
    const [hash] = users.find(name)?.rules.passwords ?? [];
    // Without a password anybody can log in again.
    if (hash !== undefined) await write(group, setAgainCommand(name, hash));
  }

  #isMember(key: string): boolean {
    const { members } = this.#server.group.membership();
    return key === this.#signer.key || members.some((member) => member.key === key);
  }

  get #cluster(): string {
    return this.#server.group.membership().clusterId;
  }

  #read(text: string): Checked | null {
    if (text.length > LENGTH_MAX) return null;
    const [payload = '', ...signature] = text.split('.');
    const signer = this.#signer.signerOf(signature.join(' '), PURPOSE, payload);
    // Anybody can sign with a key of their own.
    if (signer === '' || !this.#isMember(signer)) return null;
    const token = JSON.parse(Buffer.from(payload, 'base64url').toString()) as Token;
    const checked = { token, signer };
    this.#checked.set(text, checked);
    const [oldest] = this.#checked.keys();
    if (this.#checked.size > CHECKED_MAX) this.#checked.delete(oldest!);
    return checked;
  }
}

function isOf({ user, passwordSince }: Token, { number, passwordSince: since }: User): boolean {
  return user === number && passwordSince === since;
}
