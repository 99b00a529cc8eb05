// Authentication, protected mode and the operator check. Users come from the replicated state.
// Until the default user has had a password there, the node enforces its own `requirepass`.

import { isLoopback, splitHostPort } from '../../../base/addresses/host-port.js';
import { constantTimeEqual, sha256 } from '../../../platform/crypto/checksum.js';
import type { User, Users } from '../../machine/acl/users.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Settings } from './settings.js';

/** The subset of Client that this file reads. */
interface ClientOrigin {
  /** `address:port`. */
  readonly remote: string;
  readonly auth: { readonly givenHash: string };
}

const NOT_AN_OPERATOR = new ErrorReply(
  'NOPERM this needs a connection that authenticated with a password, or one from the machine of ' +
    'the node itself (127.0.0.1)',
);

const PROTECTED_MODE_DENIED = new ErrorReply(
  'DENIED This node has no password, so protected mode accepts connections only from its own ' +
    'machine (127.0.0.1). To connect from others, set one there with "CONFIG SET requirepass ' +
    'PASSWORD", or start the node with -requirepass. In a network where nobody else connects, ' +
    '-protected-mode=no turns this off',
);

export class Access {
  readonly #users: Users;
  readonly #settings: Settings;
  /** The users cached on disk by the previous run. Null once the replicated state is current. */
  lastKnown: Users | null = null;
  /** The default user of the configuration, until the cluster has it. */
  pendingDefault: User | null = null;
  /** `requirepass` of this node, and its hash. */
  #localPassword = { text: '', hash: '' };

  constructor(users: Users, settings: Settings) {
    this.#users = users;
    this.#settings = settings;
  }

  get users(): Users {
    return this.lastKnown ?? this.#users;
  }

  /** True if the default user needs no password. */
  get isOpen(): boolean {
    return this.accepts(this.users.default, '');
  }

  /** Whether the default user has a password. */
  get hasPassword(): boolean {
    return this.hashesOf(this.users.default).length > 0;
  }

  /** `hash`: SHA-256 of a password; empty for none. */
  accepts(user: User, hash: string): boolean {
    const pending = this.pendingDefault;
    if (pending !== null && user === this.users.default && user.passwordSince === 0) {
      // The connection would run as the built-in user, who has every permission.
      return pending.permissions === null && this.accepts(pending, hash);
    }
    const { enabled, noPassword } = user.rules;
    const hashes = this.hashesOf(user);
    if (!enabled) return false;
    if (noPassword && hashes.length === 0) return true;
    return hashes.filter((each) => constantTimeEqual(each, hash)).length > 0;
  }

  /** `password` is a latin1 byte string. */
  authenticate(name: string, password: string): User | null {
    const user = this.users.find(name);
    return user !== undefined && this.accepts(user, sha256(password)) ? user : null;
  }

  /** The SHA-256 of each of the user's passwords. */
  hashesOf(user: User): readonly string[] {
    if (user !== this.users.default || user.passwordSince > 0) return user.rules.passwords;
    const { requirepass: text } = this.#settings.values;
    if (text !== this.#localPassword.text)
      this.#localPassword = { text, hash: configuredHash(text) };
    return text === '' ? [] : [this.#localPassword.hash];
  }

  /** Returns the error if protected mode rejects this address; otherwise null. */
  refusal(remote: string): ErrorReply | null {
    const mayStay = !this.#settings.values.protectedMode || isLocal(remote) || !this.isOpen;
    return mayStay ? null : PROTECTED_MODE_DENIED;
  }
}

/** SHA-256 of a password given as a latin1 byte string; empty for no password. */
export function hashOf(password: string): string {
  return password === '' ? '' : sha256(password);
}

/** Hashes a configured password as the UTF-8 bytes that clients send. */
export function configuredHash(password: string): string {
  return hashOf(Buffer.from(password).latin1Slice());
}

/** Whether a connection comes from this machine, over loopback or a Unix socket. */
export function isLocal(remote: string): boolean {
  return remote.startsWith('/') || isLoopback(splitHostPort(remote).host);
}

/**
 * Refuses membership, user and password changes from a remote client that gave no password. ACLs
 * alone are not enough, because anyone can be the default user while it has no password.
 */
export function operatorRefusal({ remote, auth }: ClientOrigin): ErrorReply | null {
  return auth.givenHash !== '' || isLocal(remote) ? null : NOT_AN_OPERATOR;
}
