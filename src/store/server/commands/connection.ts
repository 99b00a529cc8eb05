// Commands about the connection itself: authentication, protocol, database, PING.

import { parseInt64 } from '../../../base/text/numbers.js';
import { REDACTED } from '../../../config/kinds.js';
import { database, databaseIndex } from '../../commands/arguments.js';
import { SYNTAX, wrongArity } from '../../commands/errors.js';
import type { CommandContext, CommandFlag } from '../../commands/spec.js';
import { ErrorReply, mapReply, OK, PONG, type Reply, SimpleString } from '../../resp/reply.js';
import { recordViolation } from '../acl/denials.js';
import type { Client } from '../client.js';
import {
  DEFERRED,
  NO_REPLY,
  type Serve,
  type ServerCommand,
  type ServerResult,
} from '../command.js';
import { LongWork } from '../long-work.js';
import { REDIS_VERSION } from '../monitoring/instruments.js';
import { MaintenanceNotifications } from '../pubsub/maintenance-notifications.js';
import { PubSub } from '../pubsub/pubsub.js';
import type { Server } from '../server.js';
import { modeFor } from '../topology/client-port.js';
import { Tracking } from '../tracking/tracking.js';
import { isChallenge, replyToChallenge } from './discovery-challenge.js';
import { Monitor } from './monitor.js';
import { ALWAYS, rowsOf } from './row.js';

const RESET = new SimpleString('RESET');
const WRONG_PASSWORD = new ErrorReply(
  'WRONGPASS invalid username-password pair or user is disabled.',
);
const NO_PASSWORD = new ErrorReply(
  'ERR AUTH <password> called without any password configured for the default user. ' +
    'Are you sure your configuration is correct?',
);
const NOT_A_VERSION = new ErrorReply('ERR Protocol version is not an integer or out of range');
const NO_PROTOCOL = new ErrorReply('NOPROTO unsupported protocol version');
const BAD_NAME = new ErrorReply(
  'ERR Client names cannot contain spaces, newlines or special characters.',
);
const HELLO_NO_AUTH = new ErrorReply(
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO ' +
    '<proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP ' +
    'protocol version at the same time',
);

/**
 * Authenticates, and replies with `welcome()`. Another member may have just changed the user, so a
 * failed login is rechecked after a read barrier.
 */
function logIn(
  client: Client,
  server: Server,
  [name, password]: readonly [string, string],
  command: string,
  welcome: () => Reply,
): ServerResult {
  const attempt = (): Reply | null => (client.auth.tryPassword(name, password) ? welcome() : null);
  const refuse = (): Reply => {
    const context = client.inExec ? 'multi' : 'toplevel';
    // A name that belongs to no user is often a password in the wrong place.
    const userName = server.access.users.find(name) === undefined ? REDACTED : name;
    recordViolation(server, client, { reason: 'auth', context, object: command, userName });
    return WRONG_PASSWORD;
  };
  const reply = attempt();
  if (reply !== null) return reply;
  if (client.inExec || server.group.canReadNow) return refuse();
  server.group.read({
    onReadable: () => client.resolve(attempt() ?? refuse()),
    onFailed: (error) => client.resolve(error),
  });
  return DEFERRED;
}

function auth(client: Client, args: readonly string[], server: Server): ServerResult {
  if (args.length > 3) return SYNTAX;
  if (args.length === 2 && !server.access.hasPassword) return NO_PASSWORD;
  const name = args.length === 2 ? 'default' : args[1]!;
  return logIn(client, server, [name, args.at(-1)!], 'auth', () => OK);
}

interface HelloOptions {
  user: readonly [name: string, password: string] | null;
  name: string | null;
}

function helloOptions(args: readonly string[]): HelloOptions | ErrorReply {
  const options: HelloOptions = { user: null, name: null };
  for (let i = 2; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (word === 'auth' && i + 2 < args.length) {
      options.user = [args[i + 1]!, args[i + 2]!];
      i += 2;
    } else if (word === 'setname' && i + 1 < args.length) {
      options.name = args[++i]!;
      if (/[^!-~]/.test(options.name)) return BAD_NAME;
    } else {
      return new ErrorReply(`ERR Syntax error in HELLO option '${args[i]}'`);
    }
  }
  return options;
}

function hello(client: Client, args: readonly string[], server: Server): ServerResult {
  const version = args.length < 2 ? 0 : parseInt64(args[1]!);
  if (version === null) return NOT_A_VERSION;
  if (args.length >= 2 && version !== 2 && version !== 3) return NO_PROTOCOL;
  if (isChallenge(args)) return replyToChallenge(client, args, server);
  const options = helloOptions(args);
  if (options instanceof ErrorReply) return options;
  const { user, name } = options;
  const greet = (): Reply => {
    if (name !== null) client.metadata.declare('name', name);
    if (version === 2 || version === 3) client.replyMode.useProtocol(version);
    return helloReply(client, server);
  };
  if (user !== null) return logIn(client, server, user, 'hello', greet);
  return client.auth.isAuthenticated ? greet() : HELLO_NO_AUTH;
}

function helloReply(client: Client, server: Server): Reply {
  const zone = server.settings.values.availabilityZone;
  const fields = {
    server: 'redis',
    version: REDIS_VERSION,
    proto: client.replyMode.protocol,
    id: client.id,
    mode: modeFor(client, server.settings, server.group.machine.slots.map !== null),
    role: server.topology.isMasterFor(client) ? 'master' : 'replica',
    modules: [],
  };
  return mapReply(zone === '' ? fields : { ...fields, availability_zone: zone });
}

function ping(client: Client, args: readonly string[]): Reply {
  if (args.length > 2) return wrongArity('ping');
  if (client.replyMode.protocol === 2 && client.subscribed) return ['pong', args[1] ?? ''];
  return args[1] ?? PONG;
}

function select(client: Client, args: readonly string[]): Reply {
  const db = databaseIndex(args[1]!);
  if (typeof db !== 'number') return db;
  client.select(db);
  return OK;
}

/** The selection lasts until the script ends. */
function selectInScript(context: CommandContext, args: readonly string[]): Reply {
  context.db = database(context, args[1]!);
  return OK;
}

function reset(client: Client, _args: readonly string[], server: Server): ServerResult {
  return LongWork.of(server).answer(client, resetIncrementally(client, server));
}

function* resetIncrementally(client: Client, server: Server): Generator<void, Reply> {
  yield* PubSub.of(server).leave(client);
  client.multi.discard();
  client.select(0);
  client.auth.reset();
  client.metadata.reset();
  client.replyMode.reset();
  client.readMode.reset(server.settings.values.readLevel);
  Monitor.of(server).stop(client);
  Tracking.of(server).stop(client);
  MaintenanceNotifications.of(server).forget(client);
  return RESET;
}

function quit(client: Client): ServerResult {
  client.push(OK);
  client.close('quit');
  return NO_REPLY;
}

function readOnlyMode(on: boolean): Serve {
  return (client, _args, { group, clock }) => {
    client.readMode.choose(
      on ? { at: clock.monotonic(), leaderId: group.leaderId, peerRuns: group.peerRuns() } : null,
    );
    return OK;
  };
}

const row = rowsOf('connection', 'connection');
const clusterRow = rowsOf('cluster', 'connection');

const NO_AUTH_FLAGS: readonly CommandFlag[] = [
  'noscript',
  'loading',
  'stale',
  'fast',
  'no_auth',
  'allow_busy',
];

export const connectionCommands: readonly ServerCommand[] = [
  row('auth', -2, NO_AUTH_FLAGS, auth, {
    withoutGroup: true,
    hides: (at) => at >= 1,
    docs: ['1.0.0', 'O(1)', 'Authenticates the connection.'],
  }),
  row('hello', -1, NO_AUTH_FLAGS, hello, {
    withoutGroup: true,
    // Keep the word AUTH visible, so that logins can be recognized.
    hides: (at, args) => at > 2 || (at > 0 && !/^(?:\d|auth)$/i.test(args[at]!)),
    docs: ['6.0.0', 'O(1)', 'Selects the protocol version and describes the server.'],
  }),
  row('ping', -1, ['fast'], ping, {
    withoutGroup: true,
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    immediate: true,
    whileSubscribed: true,
    run: (_context, args) => args[1] ?? PONG,
    docs: ['1.0.0', 'O(1)', 'Returns PONG or its argument.'],
  }),
  row('echo', 2, [...ALWAYS, 'fast'], (_client, args) => args[1]!, {
    withoutGroup: true,
    immediate: true,
    run: (_context, args) => args[1]!,
    docs: ['1.0.0', 'O(1)', 'Returns its argument.'],
  }),
  row('select', 2, [...ALWAYS, 'fast'], select, {
    withoutGroup: true,
    immediate: true,
    route: 'select',
    run: selectInScript,
    databases: (args) => [Number(args[1])],
    docs: ['1.0.0', 'O(1)', 'Selects the database of the connection.'],
  }),
  row('quit', -1, NO_AUTH_FLAGS, quit, {
    withoutGroup: true,
    route: 'leave',
    whileSubscribed: true,
    docs: ['1.0.0', 'O(1)', 'Closes the connection after all replies are sent.'],
  }),
  row('reset', 1, NO_AUTH_FLAGS, reset, {
    route: 'leave',
    whileSubscribed: true,
    docs: ['6.2.0', 'O(1)', 'Resets the connection to the state of a new one.'],
  }),
  clusterRow('readonly', 1, [...ALWAYS, 'fast'], readOnlyMode(true), {
    categories: ['+connection'],
    docs: ['3.0.0', 'O(1)', 'Lets this node reply to reads without asking the leader.'],
  }),
  clusterRow('readwrite', 1, [...ALWAYS, 'fast'], readOnlyMode(false), {
    categories: ['+connection'],
    docs: ['3.0.0', 'O(1)', 'Makes reads linearizable again.'],
  }),
];
