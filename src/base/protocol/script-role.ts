// A library script tells the store in its last line whether it may run when disk space is short
// (store/server/connection/dispatch/disk-shortage.ts). A shebang flag cannot say that, because
// Redis refuses unknown flags. scripts/embed-lua.mjs moves the line there from the script's header.
//
// A draining script must also run when memory is full, for which every store goes by its first
// write (client/jobs/lua/allow-oom.lua). test/unit/base/protocol/queue-rules.test.ts checks that
// both agree.

export type ScriptRole = 'adds' | 'drains';

const ROLE_LINE = '\n--- role: ';

/** Overrides the role that `source` has. */
export function withRole(source: string, role: ScriptRole): string {
  return source + ROLE_LINE + role;
}

/** Null for the script of an application. */
export function roleOf(source: string): ScriptRole | null {
  if (source.endsWith(`${ROLE_LINE}drains`)) return 'drains';
  return source.endsWith(`${ROLE_LINE}adds`) ? 'adds' : null;
}
