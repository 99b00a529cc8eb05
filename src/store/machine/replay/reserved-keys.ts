// The keys that the ACL pattern `~*` excludes without a declaration: by their names below
// KEY_RULES_LEVEL, and from then on the secrets of mail programs up to 0.12.0.
//
//   <namespace>proxy-key                lets its holder impersonate helios-proxy
//   <namespace>...:reports:proxy-key    lets its holder forge late bounces and complaints
//   <namespace>{cluster}:lists:sealed   lets a writer put back a revoked mail login

import { RESERVED_KEYS_LEVEL, SEALED_LISTS_LEVEL } from '../../../base/feature-levels.js';
import { AUDIT_KEY } from '../../../base/protocol/key-declarations.js';
import { markerScript } from '../../../base/protocol/marker-scripts.js';
import {
  COORDINATION_TAG,
  isNamedProxyKey,
  type KeyPredicate,
} from '../../../base/protocol/queue-rules.js';
import type { ScriptCache } from '../../commands/scripting/script-cache.js';
import type { KeyTable } from '../../keyspace/key-table.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { typeName } from '../../keyspace/value.js';

/** The only value that a mail program accepts as its proxy key (mail/lua/share-key.lua). */
const SHARED_SECRET = /^[0-9a-f]{64}$/i;
/** A key that takes more than its name and this cannot hold such a value. */
const SECRET_BYTES_MAX = 1024;
/** A longer name has no marker (base/protocol/marker-scripts.ts). */
const MARKED_KEY_BYTES_MAX = 509;

/** The parts of the state that show whether mail nodes use a namespace. */
export interface MailTraces {
  readonly keyspace: Keyspace;
  readonly scripting: { readonly cache: ScriptCache } | null;
  readonly slots: { readonly isOnOtherShard: KeyPredicate };
}

export function reservedKeysAt(level: number): KeyPredicate {
  if (level >= SEALED_LISTS_LEVEL) return wasReserved;
  return level < RESERVED_KEYS_LEVEL ? () => false : isPlaintextReservedKey;
}

export function wasReserved(key: string): boolean {
  return isPlaintextReservedKey(key) || key.endsWith('{cluster}:lists:sealed');
}

/** The keys that change feeds hid, and the only reserved keys below SEALED_LISTS_LEVEL. */
export function isPlaintextReservedKey(key: string): boolean {
  return isNamedProxyKey(key) || key === AUDIT_KEY;
}

/** The reserved keys whose names no application has a reason to use. */
export function isClusterSecret(key: string): boolean {
  return wasReserved(key) && key.includes(COORDINATION_TAG);
}

/**
 * True for a reserved key of 0.12.0. An application may well use the name `<namespace>proxy-key`,
 * so that key counts only if mail nodes use the namespace. Each node leaves a marker script, which
 * no client can remove. If another shard would have the marker, the value of the key decides.
 */
export function isUndeclaredSecret(key: string, traces: MailTraces): boolean {
  if (!wasReserved(key)) return false;
  if (isClusterSecret(key)) return true;
  const { keyspace, scripting, slots } = traces;
  const states = `${key.slice(0, -'proxy-key'.length)}${COORDINATION_TAG}lists:states`;
  if (key.length > MARKED_KEY_BYTES_MAX || slots.isOnOtherShard(states)) {
    return keyspace.databases.some(({ table }) => holdsSecret(table, key));
  }
  return keyspace.databases.some(
    ({ index }) =>
      scripting?.cache.findBody(markerScript(index, states, 'overrides')) !== undefined,
  );
}

/** True if the key exists with the name and the value that a mail program gives its secrets. */
export function holdsSecret(table: KeyTable, key: string): boolean {
  const slot = wasReserved(key) ? table.find(key) : -1;
  if (slot < 0) return false;
  if (isClusterSecret(key)) return true;
  if (table.bytesAt(slot) > key.length + SECRET_BYTES_MAX) return false;
  const value = table.valueAt(slot)!;
  return typeName(value) === 'string' && isProxySecret(key, String(value));
}

export function isProxySecret(key: string, text: string): boolean {
  return isNamedProxyKey(key) && SHARED_SECRET.test(text);
}
