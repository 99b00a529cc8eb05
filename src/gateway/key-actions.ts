// The audit log entries of the key browser. Only users who may read all keys see the key's name.

import type { KeyChange } from '../store/server/inspect/key-details.js';
import type { AuditAction } from './api-types.js';

const KEY_ACTION = /^((?:delete|persist|expire) key \([^)]*\)) .*/s;

/** The name comes last, because the audit log truncates long entries. */
export function keyAction({ db, key, change }: KeyChange): string {
  if (typeof change === 'number') return `expire key (database ${db}, TTL ${change} s) ${key}`;
  return `${change} key (database ${db}) ${key}`;
}

export function withoutKeyName(entry: AuditAction): AuditAction {
  return { ...entry, action: entry.action.replace(KEY_ACTION, '$1') };
}
