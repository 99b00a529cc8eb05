// Keys that give whoever reads or writes them more rights than those to the data. `~*` is not
// enough to use them: a user needs a rule that names them, such as `~helios:mail:*`, or the right
// to change users.
//
//   <namespace>proxy-key   whoever has it can pass for helios-proxy, and so name any client address
//   helios:audit           the audit log below feature level 3 (machine/audit-log.ts)
//
// All other keys of mail nodes, job queues and clusters are data of clients like any other.

export const AUDIT_KEY = 'helios:audit';

export function isOwnKey(key: string): boolean {
  return key.endsWith('proxy-key') ? /[^0-9A-Za-z_]proxy-key$/.test(key) : key === AUDIT_KEY;
}
