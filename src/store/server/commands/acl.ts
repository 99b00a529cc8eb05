// ACL: the users and their rules. All members share them (machine/acl/users.ts), so a change goes
// through the log, with hashes instead of passwords.

import { systemEntropy } from '../../../platform/crypto/entropy.js';
import { integer } from '../../commands/arguments.js';
import { arityMatches } from '../../commands/catalogue.js';
import { NOT_FROM_SCRIPTS, NOT_INTEGER, wrongArity } from '../../commands/errors.js';
import { describeDenial } from '../../commands/permissions.js';
import { CATEGORIES } from '../../commands/spec.js';
import type { Selector } from '../../machine/acl/selector.js';
import { DoubleReply, ErrorReply, mapReply, OK, type Reply, SetReply } from '../../resp/reply.js';
import { deleteUsersCommand, setUserCommand, withHash } from '../acl/user-writes.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerCommand, type ServerResult } from '../command.js';
import { InternalWrite } from '../internal-write.js';
import type { AclLogEntry } from '../monitoring/acl-log.js';
import type { Server } from '../server.js';
import { operatorRefusal } from '../settings/access.js';
import { forwardChange, forwardsChanges } from '../sharding/forwarding.js';
import { ADMIN, NO_SCRIPT, refusal, rowsOf } from './row.js';

const row = rowsOf('server', 'cluster');

/** Matches the accepted rules that are safe to log. */
const NON_SECRET_RULE =
  /^([-+~&%(].*|on|off|nopass|(all|reset)(keys|channels|dbs)|db=.*|(all|no)commands|reset(pass)?)$/is;

function aclList(_client: Client, _args: readonly string[], { access }: Server): Reply {
  return access.users.all.map(({ name, rules }) => `user ${name} ${rules}`);
}

function selectorFields({ commandsText, keysText, channelsText, databasesText }: Selector) {
  const databases = databasesText === '' ? {} : { databases: databasesText };
  return { commands: commandsText, keys: keysText, channels: channelsText, ...databases };
}

function getUser(_client: Client, args: readonly string[], { access }: Server): Reply {
  const user = access.users.find(args[2]!);
  if (user === undefined) return null;
  const { flags, passwords, selectors } = user.rules;
  return mapReply({
    flags: new SetReply(flags),
    passwords,
    ...selectorFields(selectors[0]!),
    selectors: selectors.slice(1).map((each) => mapReply(selectorFields(each))),
  });
}

function aclCat(_client: Client, args: readonly string[], { commands }: Server): Reply {
  if (args.length > 3) return wrongArity('acl|cat');
  if (args[2] === undefined) return CATEGORIES;
  const category = CATEGORIES.find((one) => one === args[2]!.toLowerCase());
  if (category === undefined) return refusal(`Unknown category '${args[2]}'`);
  return commands.inCategory(category).map(({ name }) => name);
}

const PASSWORD_BITS = 256;
const PASSWORD_BITS_MAX = 4096;

function genPass(_client: Client, args: readonly string[]): Reply {
  if (args.length > 3) return wrongArity('acl|genpass');
  const bits = args[2] === undefined ? PASSWORD_BITS : integer(args[2], NOT_INTEGER);
  if (bits < 1 || bits > PASSWORD_BITS_MAX) {
    return refusal(
      'ACL GENPASS argument must be the number of bits for the output password, a positive ' +
        `number up to ${PASSWORD_BITS_MAX}`,
    );
  }
  const digits = Math.ceil(bits / 4);
  return systemEntropy
    .bytes(Math.ceil(digits / 2))
    .toString('hex')
    .slice(0, digits);
}

function dryRun(client: Client, args: readonly string[], server: Server): Reply {
  const user = server.access.users.find(args[2]!);
  if (user === undefined) return refusal(`User '${args[2]}' not found`);
  const full = args.slice(3);
  const command = server.commands.find(full);
  if (command === null) return refusal(`Command '${args[3]}' not found`);
  if (!arityMatches(command, full.length)) return wrongArity(command.name);
  const { permissions } = user;
  const denial = permissions?.denial(command, full, client.db) ?? null;
  return denial === null ? OK : describeDenial(permissions!, command, full, denial);
}

const DEFAULT_LOG_COUNT = 10;

function aclLog(_client: Client, args: readonly string[], { clock, instruments }: Server): Reply {
  if (args.length > 3) return wrongArity('acl|log');
  if (args[2]?.toLowerCase() === 'reset') {
    instruments.aclLog.reset();
    return OK;
  }
  const count = args[2] === undefined ? DEFAULT_LOG_COUNT : integer(args[2], NOT_INTEGER);
  const now = clock.now();
  return instruments.aclLog.latest(count).map((entry) => logReply(entry, now));
}

function logReply(entry: AclLogEntry, now: number): Reply {
  return mapReply({
    count: entry.count,
    reason: entry.reason,
    context: entry.context,
    object: entry.object,
    username: entry.userName,
    'age-seconds': new DoubleReply((now - entry.updatedAt) / 1000),
    'client-info': entry.client,
    'entry-id': entry.id,
    'timestamp-created': entry.createdAt,
    'timestamp-last-updated': entry.updatedAt,
  });
}

function changeRefusal(client: Client, { group }: Server): ErrorReply | null {
  if (client.inMulti) return refusal('users cannot be changed in MULTI');
  return operatorRefusal(client) ?? group.refusal();
}

/** Proposes an ACL change. `present` rewrites an error for the client. */
function proposeChange(
  client: Client,
  server: Server,
  command: readonly string[],
  present = (error: ErrorReply): ErrorReply => error,
): ServerResult {
  const { group } = server;
  const onEnd = (reply: Reply): void =>
    client.resolve(reply instanceof ErrorReply ? present(reply) : reply);
  if (forwardsChanges(server)) forwardChange(server, client, [command], onEnd);
  else group.write(new InternalWrite(command, 0, client.user.number, onEnd).onBehalfOf(client));
  return DEFERRED;
}

function setUser(client: Client, args: readonly string[], server: Server): ServerResult {
  // Drop empty rules: they have no effect, and the log reserves them.
  const rules = args.slice(3).filter((rule) => rule !== '');
  const name = args[2]!;
  const hashed = rules.map(withHash);
  // An error names the rule as the client wrote it.
  const restore = (text: string, rule: string): string => text.replace(withHash(rule), () => rule);
  const present = ({ text }: ErrorReply): ErrorReply => new ErrorReply(rules.reduce(restore, text));
  const refused = changeRefusal(client, server);
  if (refused !== null) return refused;
  // A malformed rule may be a password without its `>`, so it must not reach the log.
  const malformed = server.group.machine.users.syntaxError(name, hashed);
  if (malformed !== null) return present(malformed);
  return proposeChange(client, server, setUserCommand(name, hashed), present);
}

function delUser(client: Client, args: readonly string[], server: Server): ServerResult {
  // Names with spaces are never users; the log uses them to revoke logins.
  const names = args.slice(2).filter((name) => !name.includes(' '));
  return changeRefusal(client, server) ?? proposeChange(client, server, deleteUsersCommand(names));
}

const ACL_FILE_READ_ONLY = refusal(
  'Users are saved in the replicated log, and the ACL file is never written. SIGHUP reloads it',
);

function refuseFileCommand(_client: Client, _args: readonly string[], server: Server): Reply {
  return server.settings.values.aclFile === '' ? NO_ACL_FILE : ACL_FILE_READ_ONLY;
}

const NO_ACL_FILE = new ErrorReply(
  'ERR This Redis instance is not configured to use an ACL file. You may want to specify users ' +
    'via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis ' +
    'configuration file set) in order to store users in the Redis configuration.',
);

export const aclCommands: readonly ServerCommand[] = [
  row('acl|whoami', 2, NO_SCRIPT, (client) => client.user.name, {
    scope: 'connection',
    docs: ['6.0.0', 'O(1)', 'Returns the user of this connection.'],
  }),
  row('acl|users', 2, ADMIN, (_c, _a, { access }) => access.users.all.map(({ name }) => name), {
    docs: ['6.0.0', 'O(N) for N users', 'Lists the names of the users.'],
  }),
  row('acl|list', 2, ADMIN, aclList, {
    docs: ['6.0.0', 'O(N) for N users', 'Lists the users with their rules.'],
  }),
  row('acl|getuser', 3, ADMIN, getUser, {
    docs: ['6.0.0', 'O(N) for N rules', 'Returns the rules of a user.'],
  }),
  row('acl|cat', -2, NO_SCRIPT, aclCat, {
    scope: 'node',
    docs: ['6.0.0', 'O(1)', 'Lists the categories, or the commands of one.'],
  }),
  row('acl|genpass', -2, NO_SCRIPT, genPass, {
    scope: 'node',
    docs: ['6.0.0', 'O(1)', 'Returns a random password.'],
  }),
  row('acl|dryrun', -4, ADMIN, dryRun, {
    hides: (at) => at > 3,
    docs: ['7.0.0', 'O(1)', 'Returns whether a user may run a command.'],
  }),
  row('acl|log', -2, ADMIN, aclLog, {
    scope: 'node',
    docs: ['6.0.0', 'O(N) for N entries', 'Lists recent ACL denials on this node.'],
  }),
  row('acl|setuser', -3, ADMIN, setUser, {
    audited: true,
    throughLog: true,
    changesCommon: true,
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    run: ({ users, now }, args) => users?.set(args[2]!, args.slice(3), now) ?? NOT_FROM_SCRIPTS,
    hides: (at) => at >= 2,
    // The audit log shows the permissions, but not the passwords.
    auditHides: (at, args) => at >= 3 && !NON_SECRET_RULE.test(args[at]!),
    docs: ['6.0.0', 'O(N) for N rules', 'Creates or modifies a user.'],
  }),
  row('acl|deluser', -3, ADMIN, delUser, {
    audited: true,
    throughLog: true,
    changesCommon: true,
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    run: ({ users, now }, args) => users?.delete(args.slice(2), now) ?? NOT_FROM_SCRIPTS,
    docs: ['6.0.0', 'O(N) for N users', 'Deletes users; the default user cannot be deleted.'],
  }),
  row('acl|load', 2, ADMIN, refuseFileCommand, {
    scope: 'node',
    docs: ['6.0.0', 'O(1)', 'Always fails: SIGHUP reloads the ACL file.'],
  }),
  row('acl|save', 2, ADMIN, refuseFileCommand, {
    scope: 'node',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    docs: ['6.0.0', 'O(1)', 'Always fails: users are saved in the log.'],
  }),
];
