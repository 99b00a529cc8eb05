// The subcommands of GROUPS with which another shard encrypts its link and authenticates. The other
// end is sharding/link.ts.

import {
  ENCRYPTED_LINKS_LEVEL,
  SHARD_TLS_LEVEL,
  SHARDING_LEVEL,
} from '../../../base/feature-levels.js';
import { constantTimeEqual } from '../../../platform/crypto/checksum.js';
import { SYNTAX } from '../../commands/errors.js';
import type { Args, CommandFlag } from '../../commands/spec.js';
import { REMOVED } from '../../machine/sharding/slot-state.js';
import { OK, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerCommand, type ServerResult } from '../command.js';
import { perServer } from '../per-server.js';
import type { Server } from '../server.js';
import { proofOf } from '../sharding/link.js';
import { ANONYMOUS_KEY, UserKeys } from '../sharding/link-encryption.js';
import { Shards } from '../sharding/shards.js';
import { refusal, rowsOf } from './row.js';
import { NOT_A_SHARD, UNSHARDED } from './shards.js';

const row = rowsOf('cluster', 'connection');

interface Handshake {
  readonly shard: string;
  readonly nonces: readonly [theirs: string, ours: string];
}

const handshakes = new WeakMap<Client, Handshake>();

const userKeysOf = perServer((server) => {
  const shards = Shards.of(server)!;
  return new UserKeys(shards.pskTls, shards.randomText());
});

/** Replies with the salt of passwords, and runs TLS on the rest of the connection. */
function startTls(client: Client, [, , kind = '', ...rest]: Args, server: Server): ServerResult {
  const shards = Shards.of(server);
  if (shards === null) return UNSHARDED;
  if (client.binding !== '' || client.isInProcess) return SYNTAX;
  const userKeys = userKeysOf(server);
  const start = (keys: readonly string[]): void =>
    client.encrypt(userKeys.salt, (plain) => shards.pskTls.accept(plain, keys));
  const word = kind.toLowerCase();
  if (rest.length !== (word === 'user' ? 1 : 0)) return SYNTAX;
  switch (word) {
    case 'cluster':
      if (shards.slots.map === null) return UNSHARDED;
      if (shards.slots.isRemoved) return REMOVED;
      start([shards.slots.secret]);
      return DEFERRED;
    case 'user':
      userKeys.of(server.access, rest[0]!).then(start, () => client.close('now'));
      return DEFERRED;
    case 'anonymous':
      start([ANONYMOUS_KEY]);
      return DEFERRED;
    default:
      return SYNTAX;
  }
}

function beginHandshake(client: Client, [, , shard, theirs]: Args, server: Server): Reply {
  const shards = Shards.of(server);
  const { map, secrets } = server.group.machine.slots;
  if (shards === null || map === null) return UNSHARDED;
  if (shards.slots.isRemoved) return REMOVED;
  const { id } = shards.place;
  // The proofs cover the nonce, so nobody in between can replace or strip the encryption.
  const ours = `${shards.randomText()}:${client.binding}`;
  handshakes.set(client, { shard: shard!, nonces: [theirs!, ours] });
  const { founding, accepted } = shards.keyring.forLinks;
  const answerFor = (secret: string): string => proofOf(secret, 'answer', id, theirs!, ours);
  return [ours, answerFor(founding), id, secrets.generation, ...accepted.map(answerFor)].join(' ');
}

function verifyProof(client: Client, [, , proof]: Args, server: Server): Reply {
  const shards = Shards.of(server);
  const handshake = handshakes.get(client);
  handshakes.delete(client);
  if (handshake === undefined || shards === null || shards.slots.map === null) return NOT_A_SHARD;
  const [theirs, ours] = handshake.nonces;
  const secret = shards.keyring.forLinks.accepted.find((each) =>
    constantTimeEqual(proof!, proofOf(each, 'question', handshake.shard, ours, theirs)),
  );
  if (secret === undefined) return NOT_A_SHARD;
  shards.inbound.add(client, secret);
  client.auth.logIn(server.group.machine.users.node, client.auth.givenHash);
  return OK;
}

const ENCRYPT_REMOVED = refusal('GROUPS ENCRYPT was removed: upgrade and finalize every shard');

const HANDSHAKE_FLAGS: readonly CommandFlag[] = ['noscript', 'no_auth', 'no_multi', 'fast'];

export const shardHandshakeCommands: readonly ServerCommand[] = [
  row('groups|starttls', -3, HANDSHAKE_FLAGS, startTls, {
    level: SHARD_TLS_LEVEL,
    // The user's name may be a misplaced password.
    hides: (at) => at > 2,
    docs: ['7.2.0', 'O(1)', 'Starts TLS with a pre-shared key between two shards.'],
  }),
  // Scripts can read this row, and stored ACL rules may name it.
  row('groups|encrypt', 3, HANDSHAKE_FLAGS, () => ENCRYPT_REMOVED, {
    level: ENCRYPTED_LINKS_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Encrypts a connection between two shards.'],
  }),
  row('groups|hello', 4, HANDSHAKE_FLAGS, beginHandshake, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Starts authentication between two shards.'],
  }),
  row('groups|prove', 3, HANDSHAKE_FLAGS, verifyProof, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Completes authentication between two shards.'],
  }),
];
