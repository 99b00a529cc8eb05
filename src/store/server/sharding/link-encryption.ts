// Encrypts the links between shards that have no `tls_port`. After GROUPS STARTTLS, both ends run
// TLS 1.3 with one of three pre-shared keys:
//
//   CLUSTER    the founding secret, which every shard of the cluster has, even a restored one
//   USER name  derived from that user's password, for a shard that has not been added yet
//   ANONYMOUS  a public constant, which authenticates nobody
//
// No key grants access. AUTH or the proof of the current shard secret (link.ts) follows, and that
// proof is bound to the TLS session.

import type { Connection } from '../../../platform/network/net.js';
import type { User } from '../../machine/acl/users.js';
import type { PskTls } from '../../platform/connections/psk-tls.js';
import { type Access, hashOf } from '../settings/access.js';
import { FOREIGN_PEER, type LinkEncryption } from './link.js';

export const ANONYMOUS_KEY = 'anonymous';

/** What the other end must prove. `login` has the arguments of AUTH, and may be empty. */
export type LinkTrust = { readonly founding: string } | { readonly login: readonly string[] };

export function tlsEncryption(tls: PskTls, trust: LinkTrust): LinkEncryption {
  const using = (
    words: readonly string[],
    keyFor: (salt: string) => Promise<string> | string,
    failure: string,
  ): LinkEncryption => ({
    request: ['GROUPS', 'STARTTLS', ...words],
    start: async (plain, salt) => handshake(tls, plain, await keyFor(salt), failure),
  });
  if ('founding' in trust) return using(['CLUSTER'], () => trust.founding, FOREIGN_PEER);
  const { login } = trust;
  if (login.length === 0)
    return using(['ANONYMOUS'], () => ANONYMOUS_KEY, 'the TLS handshake failed');
  return using(
    ['USER', login.length === 1 ? 'default' : login[0]!],
    // A node knows only the hash of a password.
    (salt) => tls.keyOf(hashOf(login.at(-1)!), salt),
    'WRONGPASS it has no user with this name and password',
  );
}

function handshake(
  tls: PskTls,
  plain: Connection,
  key: string,
  failure: string,
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const secure = tls.connect(plain, key, () => resolve(secure));
    secure.onClose((cause) => reject(new Error(failure, { cause })));
  });
}

/** The keys of this node's passwords. Each is derived once, because any client can ask for it. */
export class UserKeys {
  readonly salt: string;
  readonly #tls: PskTls;
  readonly #keysByHash = new WeakMap<User, ReadonlyMap<string, Promise<string>>>();

  constructor(tls: PskTls, salt: string) {
    this.#tls = tls;
    this.salt = salt;
  }

  of(access: Access, name: string): Promise<readonly string[]> {
    const user = access.users.find(name);
    if (user === undefined) return Promise.resolve([]);
    const known = this.#keysByHash.get(user);
    const keys = new Map(
      access
        .hashesOf(user)
        .map((hash) => [hash, known?.get(hash) ?? this.#tls.keyOf(hash, this.salt)]),
    );
    this.#keysByHash.set(user, keys);
    return Promise.all(keys.values());
  }
}
