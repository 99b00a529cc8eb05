// KEYRULES: libraries declare their keys, and operators list and remove rules. The table is in
// machine/key-rules.ts.

import { KEY_RULES_LEVEL } from '../../../base/feature-levels.js';
import {
  DECLARED_KINDS,
  isPrefixKind,
  type KeyDeclaration,
  needsOperator,
} from '../../../base/protocol/key-declarations.js';
import { settledWithin } from '../../../platform/time/deadline.js';
import { SYNTAX } from '../../commands/errors.js';
import type { Args } from '../../commands/spec.js';
import { DECLARED_NAME_BYTES_MAX, declareCommand, forgetCommand } from '../../machine/key-rules.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { ServerCommand, ServerResult } from '../command.js';
import { clusterKeyRules } from '../inspect/cluster-reports.js';
import { encodeJson } from '../inspect/shard-queries.js';
import { Viewer } from '../inspect/viewer.js';
import type { Server } from '../server.js';
import { writeOwnChange } from '../sharding/forwarding.js';
import { refusal, rowsOf } from './row.js';
import { defer } from './shards.js';

const row = rowsOf('server', 'cluster');

const DECLARATIONS_PER_CALL_MAX = 32;
/** The connection's later commands wait for the reply, and must not depend on another shard. */
const DECLARE_WAIT_MS = 500;
const STILL_PENDING = new ErrorReply('UNKNOWN outcome: the declaration is not confirmed yet');
const NOT_WRITABLE = new ErrorReply(
  'NOPERM a user can declare only keys that it may write in its selected database',
);
const NOT_OF_A_LIBRARY = new ErrorReply(
  'NOPERM this kind of rule needs a name as the libraries use it, or permission for KEYRULES FORGET',
);

function parseDeclarations(args: Args): KeyDeclaration[] {
  if (args.length % 2 !== 0 || args.length > 2 + 2 * DECLARATIONS_PER_CALL_MAX) throw SYNTAX;
  const declarations: KeyDeclaration[] = [];
  for (let at = 2; at < args.length; at += 2) {
    const kind = DECLARED_KINDS.find((each) => each === args[at]!.toLowerCase());
    const name = args[at + 1]!;
    if (kind === undefined) throw SYNTAX;
    if (name === '' || name.length > DECLARED_NAME_BYTES_MAX) {
      throw refusal(`a key rule needs a name of 1 to ${DECLARED_NAME_BYTES_MAX} bytes`);
    }
    if (isPrefixKind(kind) && name.endsWith('*')) {
      throw refusal("a key rule takes a prefix, not a pattern: omit the '*'");
    }
    declarations.push([kind, name]);
  }
  return declarations;
}

/** Null if the user may make the declaration. */
function denialOf(
  { commands }: Server,
  { user: { permissions }, db }: Client,
  declaration: KeyDeclaration,
): ErrorReply | null {
  if (permissions === null) return null;
  const [kind, name] = declaration;
  const mayWrite = isPrefixKind(kind)
    ? permissions.writesPrefix(name, db)
    : permissions.writesKey(name, db, kind === 'reserved');
  if (!mayWrite) return NOT_WRITABLE;
  const isOperator = permissions.allowsCommand(commands.get('keyrules|forget')!);
  return needsOperator(declaration) && !isOperator ? NOT_OF_A_LIBRARY : null;
}

/**
 * Replies with the number of new rules. Accepts the declarations that the user may make, even if it
 * refuses others.
 */
function declare(client: Client, args: Args, server: Server): ServerResult {
  const { machine, growthRefusal } = server.group;
  const added = parseDeclarations(args).filter((each) => !machine.settings.keyRules.has(each));
  const denials = added.map((each) => denialOf(server, client, each));
  const allowed = added.filter((_, at) => denials[at] === null);
  const outcome = denials.find((denial) => denial !== null) ?? added.length;
  if (allowed.length === 0) return outcome;
  if (growthRefusal !== null) return growthRefusal;
  // The node writes the change in its own name, because the user need not have CONFIG SET.
  const change = writeOwnChange(server, declareCommand(allowed, client.user.number));
  const reply = settledWithin(server.clock, change, DECLARE_WAIT_MS).then(async (isSettled) => {
    const result = isSettled ? await change : STILL_PENDING;
    return result instanceof ErrorReply ? result : outcome;
  });
  return defer(client, reply);
}

function forget(client: Client, args: Args, server: Server): ServerResult {
  if (!server.group.machine.settings.keyRules.isDeclared(args[2]!)) {
    return refusal('no declared key rule has that name');
  }
  return defer(client, writeOwnChange(server, forgetCommand(args[2]!)));
}

function list(client: Client, _args: Args, server: Server): ServerResult {
  return defer(client, clusterKeyRules(new Viewer(server, client.user)).then(encodeJson));
}

export const keyRuleCommands: readonly ServerCommand[] = [
  row('keyrules|declare', -4, ['noscript', 'no_multi'], declare, {
    level: KEY_RULES_LEVEL,
    throughLog: true,
    // The libraries work with scripts, so whoever can use them can also declare their keys.
    categories: ['+scripting'],
    docs: ['7.2.0', 'O(N) for N rules', "Declares a library's keys, and counts the new rules."],
  }),
  row('keyrules|forget', 3, ['admin', 'noscript', 'no_multi'], forget, {
    level: KEY_RULES_LEVEL,
    audited: true,
    throughLog: true,
    docs: ['7.2.0', 'O(N) for N rules', 'Removes the declared rules of a key or prefix.'],
  }),
  row('keyrules|list', 2, ['admin', 'noscript', 'no_multi'], list, {
    level: KEY_RULES_LEVEL,
    docs: ['7.2.0', 'O(N) for N keys', 'Reports the key rules and what they match, as JSON.'],
  }),
];
