// Reserved keys grant privileges beyond data access, so the ACL pattern `~*` excludes them. A user
// needs a more specific pattern, such as `~helios:mail:*`, or permission to manage users.
//
//   <namespace>proxy-key   lets its holder impersonate helios-proxy and spoof client addresses
//   <namespace>{cluster}:lists:sealed   lets a writer put back a revoked mail login
//   helios:audit           the audit log below feature level 3 (machine/audit-log.ts)
//
// All other mail, job queue and coordination keys are ordinary client data.

export const AUDIT_KEY = 'helios:audit';

export type KeyPredicate = (key: string) => boolean;

export function isReservedKey(key: string): boolean {
  return isPlaintextReservedKey(key) || key.endsWith('{cluster}:lists:sealed');
}

/** The keys that change feeds hide, and the only reserved keys below SEALED_LISTS_LEVEL. */
export function isPlaintextReservedKey(key: string): boolean {
  return key.endsWith('proxy-key') ? /[^0-9A-Za-z_]proxy-key$/.test(key) : key === AUDIT_KEY;
}
