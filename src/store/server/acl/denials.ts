// Records ACL denials for INFO and ACL LOG.

import type { Command, Denial, Permissions } from '../../commands/spec.js';
import type { Client } from '../client.js';
import { clientLine } from '../info/client-line.js';
import type { AclViolation } from '../monitoring/acl-log.js';
import type { Server } from '../server.js';

export function recordDenial(
  server: Server,
  client: Client,
  { userName }: Permissions,
  command: Command,
  args: readonly string[],
  { reason, at }: Denial,
  context: AclViolation['context'],
): void {
  server.stats.denials[reason]++;
  const object = reason === 'command' ? command.name : (args[at] ?? command.name);
  recordViolation(server, client, { reason, context, object, userName });
}

export function recordViolation(
  { clock, instruments }: Server,
  client: Client,
  what: AclViolation,
): void {
  const now = clock.now();
  instruments.aclLog.note(what, clientLine(client, now), now);
}
