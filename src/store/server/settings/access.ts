// Who may connect to this node, and whom it believes to be an operator. The users are those in the
// log. While the default user never had a password there, a node asks for its own `requirepass`.

import { isLoopback, splitHostPort } from '../../../base/host-port.js';
import { sameText, sha256 } from '../../../platform/checksum.js';
import type { User, Users } from '../../machine/acl/users.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Settings } from './settings.js';

/** What is known of a connection here. */
interface Peer {
  /** `address:port`. */
  readonly remote: string;
  readonly givenHash: string;
}

const NOT_AN_OPERATOR = new ErrorReply(
  'NOPERM this needs a connection that authenticated with a password, or one from the machine of ' +
    'the node itself (127.0.0.1)',
);

const PROTECTED = new ErrorReply(
  'DENIED This node has no password, so protected mode accepts connections only from its own ' +
    'machine (127.0.0.1). To connect from others, set one there with "CONFIG SET requirepass ' +
    'PASSWORD", or start the node with -requirepass. In a network where nobody else connects, ' +
    '-protected-mode=no turns this off',
);

export class Access {
  readonly #users: Users;
  readonly #settings: Settings;
  /**
   * The users when this node last ran. Null if they are not known, or once this node knows the
   * present state of the cluster.
   */
  lastKnown: Users | null = null;
  /** The default user of the configuration, until the cluster has it. */
  pendingDefault: User | null = null;
  /** `requirepass` of this node, and its hash. */
  #own = { text: '', hash: '' };

  constructor(users: Users, settings: Settings) {
    this.#users = users;
    this.#settings = settings;
  }

  get users(): Users {
    return this.lastKnown ?? this.#users;
  }

  /** Whether connections may do what the default user may, without a password. */
  get isOpen(): boolean {
    return this.accepts(this.users.default, '');
  }

  /** Whether the default user has a password. */
  get hasPassword(): boolean {
    return this.#hashesOf(this.users.default).length > 0;
  }

  /** `hash`: SHA-256 of a password; empty for none. */
  accepts(user: User, hash: string): boolean {
    const pending = this.pendingDefault;
    if (pending !== null && user === this.users.default && user.passwordSince === 0) {
      // The connection would run as the built-in user, who has every permission.
      return pending.permissions === null && this.accepts(pending, hash);
    }
    const { enabled, noPassword } = user.rules;
    const hashes = this.#hashesOf(user);
    if (!enabled) return false;
    if (noPassword && hashes.length === 0) return true;
    return hashes.filter((each) => sameText(each, hash)).length > 0;
  }

  /** `password`: as received, a character for each byte. */
  authenticate(name: string, password: string): User | null {
    const user = this.users.find(name);
    return user !== undefined && this.accepts(user, sha256(password)) ? user : null;
  }

  #hashesOf(user: User): readonly string[] {
    if (user !== this.users.default || user.passwordSince > 0) return user.rules.passwords;
    const { requirepass: text } = this.#settings.values;
    if (text !== this.#own.text) this.#own = { text, hash: configuredHash(text) };
    return text === '' ? [] : [this.#own.hash];
  }

  /** Protected mode: the error for a connection that may not stay, or null. */
  refusal(remote: string): ErrorReply | null {
    const mayStay = !this.#settings.values.protectedMode || isLocal(remote) || !this.isOpen;
    return mayStay ? null : PROTECTED;
  }
}

/** SHA-256 of a password as received, a character for each byte; empty for none. */
export function hashOf(password: string): string {
  return password === '' ? '' : sha256(password);
}

/** The same for one of the configuration, of which clients send the UTF-8 bytes. */
export function configuredHash(password: string): string {
  return hashOf(Buffer.from(password).latin1Slice());
}

/** Whether a connection comes from this machine, over loopback or a Unix socket. */
export function isLocal(remote: string): boolean {
  return remote.startsWith('/') || isLoopback(splitHostPort(remote).host);
}

/**
 * The error for a change of the members, users or passwords that a stranger asks for, or null. It
 * comes on top of the rules of a user, which may be those of anybody while there is no password.
 */
export function operatorRefusal({ remote, givenHash }: Peer): ErrorReply | null {
  return givenHash !== '' || isLocal(remote) ? null : NOT_AN_OPERATOR;
}
