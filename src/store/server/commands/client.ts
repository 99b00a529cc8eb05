// CLIENT: reads and changes the state of this connection and of others.

import { waitUntil } from '../../../platform/wait-until.js';
import { integer, milliseconds } from '../../commands/arguments.js';
import { NOT_INTEGER, SYNTAX } from '../../commands/errors.js';
import { OK, type Reply, VerbatimReply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, NO_REPLY, type ServerCommand, type ServerResult } from '../command.js';
import { clientLine } from '../info/client-line.js';
import { pauseClients } from '../pause.js';
import { MaintenanceNotifications } from '../pubsub/maintenance-notifications.js';
import type { Server } from '../server.js';
import { filtered, readFilter } from './client-filter.js';
import { clientList } from './client-list.js';
import { ADMIN, NO_SCRIPT, refusal, rowsOf } from './row.js';

const row = rowsOf('connection');

const NO_SUCH_CLIENT = refusal('No such client');

/** Accepts filters, or the legacy form with a single address. */
function clientKill(client: Client, args: readonly string[], server: Server): Reply {
  const byAddress = args.length === 3;
  const doomed = byAddress
    ? [...server.clients.values()].filter(({ remote }) => remote === args[2])
    : filtered(server, client, readFilter(args, server, 'kill'));
  for (const one of doomed) {
    if (one === client) one.closesAfterReply = true;
    else one.close('now');
  }
  if (!byAddress) return doomed.length;
  return doomed.length === 0 ? NO_SUCH_CLIENT : OK;
}

function clientInfo(client: Client, _args: readonly string[], server: Server): Reply {
  return new VerbatimReply('txt', `${clientLine(client, server.group.now())}\n`);
}

const PRINTABLE = /^[!-~]*$/;

function setName(client: Client, args: readonly string[]): Reply {
  if (!PRINTABLE.test(args[2]!)) {
    return refusal('Client names cannot contain spaces, newlines or special characters.');
  }
  client.name = args[2]!;
  return OK;
}

function setInfo(client: Client, args: readonly string[]): Reply {
  const attribute = args[2]!.toLowerCase();
  if (attribute !== 'lib-name' && attribute !== 'lib-ver') {
    return refusal(`Unrecognized option '${args[2]}'`);
  }
  if (!PRINTABLE.test(args[3]!)) {
    return refusal(`${args[2]} cannot contain spaces, newlines or special characters.`);
  }
  if (attribute === 'lib-name') client.libName = args[3]!;
  else client.libVersion = args[3]!;
  return OK;
}

function clientReply(client: Client, args: readonly string[]): ServerResult {
  const mode = args[2]!.toLowerCase();
  if (mode === 'on') {
    client.replyMode = 'on';
    return OK;
  }
  if (mode === 'off') client.replyMode = 'off';
  else if (mode !== 'skip') return SYNTAX;
  else if (client.replyMode === 'on') client.replyMode = 'skip';
  return NO_REPLY;
}

/** Helios never sends REDIRECT, so the capability is only recorded. */
function clientCapa(client: Client, args: readonly string[]): Reply {
  client.followsRedirects = args.slice(2).some((word) => word.toLowerCase() === 'redirect');
  return OK;
}

function parseOnOff(text: string): boolean {
  const word = text.toLowerCase();
  if (word !== 'on' && word !== 'off') throw SYNTAX;
  return word === 'on';
}

function noTouch(client: Client, args: readonly string[]): Reply {
  client.noTouch = parseOnOff(args[2]!);
  return OK;
}

function noEvict(client: Client, args: readonly string[]): Reply {
  client.noEvict = parseOnOff(args[2]!);
  return OK;
}

function maintNotifications(client: Client, args: readonly string[], server: Server): Reply {
  const [, , , option, endpoint] = args;
  const isKnown = option === undefined || option.toLowerCase() === 'moving-endpoint-type';
  if (!isKnown || (args.length !== 3 && args.length !== 5)) return SYNTAX;
  const news = MaintenanceNotifications.of(server);
  if (parseOnOff(args[2]!)) news.tell(client, endpoint?.toLowerCase() !== 'none');
  else news.forget(client);
  return OK;
}

/** Replies only once this node's pending writes have been applied. */
function pause(client: Client, args: readonly string[], server: Server): ServerResult {
  const mode = (args[3] ?? 'all').toLowerCase();
  if (mode !== 'all' && mode !== 'write') return refusal('CLIENT PAUSE mode must be WRITE or ALL');
  if (args.length > 4) return SYNTAX;
  const timeout = milliseconds(args[2]!);
  pauseClients(server, timeout, mode);
  const isDone = (): boolean => server.group.waitingBytes === 0;
  if (client.inMulti || isDone()) return OK;
  void waitUntil(server.clock, timeout, isDone).then(() => client.resolve(OK));
  return DEFERRED;
}

function unpause(_client: Client, _args: readonly string[], server: Server): Reply {
  server.gates.open('pause');
  return OK;
}

function unblock(_client: Client, args: readonly string[], server: Server): Reply {
  const how = (args[3] ?? 'timeout').toLowerCase();
  if (how !== 'timeout' && how !== 'error') {
    return refusal('CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const target = server.clients.get(integer(args[2]!, NOT_INTEGER));
  if (target === undefined || target.onUnblock === null) return 0;
  target.onUnblock(how);
  return 1;
}

export const clientCommands: readonly ServerCommand[] = [
  row('client|id', 2, NO_SCRIPT, (client) => client.id, {
    docs: ['5.0.0', 'O(1)', 'Returns the ID of this connection.'],
  }),
  row('client|info', 2, NO_SCRIPT, clientInfo, {
    tips: ['nondeterministic_output'],
    docs: ['6.2.0', 'O(1)', 'Returns the line of CLIENT LIST for this connection.'],
  }),
  row('client|setname', 3, NO_SCRIPT, setName, {
    withoutGroup: true,
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    docs: ['2.6.9', 'O(1)', 'Sets the name of this connection.'],
  }),
  row('client|getname', 2, NO_SCRIPT, (client) => (client.name === '' ? null : client.name), {
    withoutGroup: true,
    docs: ['2.6.9', 'O(1)', 'Returns the name of this connection.'],
  }),
  row('client|setinfo', 4, NO_SCRIPT, setInfo, {
    withoutGroup: true,
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    docs: ['7.2.0', 'O(1)', 'Sets the name or version of the client library.'],
  }),
  row('client|maint_notifications', -3, NO_SCRIPT, maintNotifications, {
    docs: ['8.4.0', 'O(1)', 'Enables or disables notifications of shutdowns and failovers.'],
  }),
  row('client|capa', -3, NO_SCRIPT, clientCapa, {
    docs: ['8.0.0', 'O(1)', 'Declares client capabilities, which CLIENT LIST can filter by.'],
  }),
  row('client|reply', 3, NO_SCRIPT, clientReply, {
    docs: ['3.2.0', 'O(1)', 'Turns replies on or off, or skips the next one.'],
  }),
  row('client|no-touch', 3, NO_SCRIPT, noTouch, {
    docs: ['7.2.0', 'O(1)', 'Sets whether commands of this connection mark keys as used.'],
  }),
  row('client|list', -2, ADMIN, clientList, {
    differs: 'Lists the clients [of the whole shard](../use/clients.md#listing-clients).',
    tips: ['nondeterministic_output'],
    docs: [
      '2.4.0',
      'O(N) for N connections',
      'Lists connections by TYPE, USER, ID, ADDR, LADDR, IP, NAME, DB, FLAGS, IDLE, MAXAGE, CAPA, ' +
        'LIB-NAME or LIB-VER.',
    ],
  }),
  row('client|kill', -3, ADMIN, clientKill, {
    audited: true,
    docs: [
      '2.4.0',
      'O(N) for N connections',
      'Closes connections, with the filters of CLIENT LIST.',
    ],
  }),
  row('client|no-evict', 3, ADMIN, noEvict, {
    docs: ['7.0.0', 'O(1)', 'Sets whether this connection may be closed to free memory.'],
  }),
  row('client|pause', -3, ADMIN, pause, {
    audited: true,
    differs: 'In a cluster, keys still expire during the pause.',
    docs: ['3.0.0', 'O(1)', 'Suspends commands on this node, or writes only.'],
  }),
  row('client|unpause', 2, ADMIN, unpause, {
    docs: ['6.2.0', 'O(N) for N paused connections', 'Ends CLIENT PAUSE.'],
  }),
  row('client|unblock', -3, ADMIN, unblock, {
    docs: ['5.0.0', 'O(1)', 'Ends the blocking command of another connection.'],
  }),
];
