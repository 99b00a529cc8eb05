// The audit log entries that name keys. Only users who may read all keys see the names.

import type { KeyChange } from '../store/server/inspect/key-details.js';
import type { AuditAction } from './api-types.js';

/** Matches the part of an action that precedes its key or pattern. */
const KEY_ACTION = /^(?:(?:delete|persist|expire) key \([^)]*\)|restore keys|feed \w+)/i;
/** Any other result is an error message, which may quote a key. */
const SUCCESS = /^(?:OK|\d+(?: changed)?)$/;

/** The name comes last, because the audit log truncates long entries. */
export function keyAction({ db, key, change }: KeyChange): string {
  if (typeof change === 'number') return `expire key (database ${db}, TTL ${change} s) ${key}`;
  return `${change} key (database ${db}) ${key}`;
}

export function withoutKeyName(entry: AuditAction): AuditAction {
  const [action] = KEY_ACTION.exec(entry.action) ?? [];
  if (action === undefined) return entry;
  const result = SUCCESS.test(entry.result) ? entry.result : 'error (details hidden)';
  return { ...entry, action, result };
}
