// Reserved keys grant privileges beyond data access, so the ACL pattern `~*` excludes them. A user
// needs a more specific pattern, such as `~helios:mail:*`, or permission to manage users.
//
//   <namespace>proxy-key   lets its holder impersonate helios-proxy and spoof client addresses
//   helios:audit           the audit log below feature level 3 (machine/audit-log.ts)
//
// All other mail, job queue and coordination keys are ordinary client data.

export const AUDIT_KEY = 'helios:audit';

export function isReservedKey(key: string): boolean {
  return key.endsWith('proxy-key') ? /[^0-9A-Za-z_]proxy-key$/.test(key) : key === AUDIT_KEY;
}
