// CLIENT: the rows of its subcommands, and those that read or change the state of this connection.

import { SYNTAX } from '../../commands/errors.js';
import { OK, type Reply, VerbatimReply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { NO_REPLY, type Serve, type ServerCommand, type ServerResult } from '../command.js';
import { clientLine } from '../info/client-line.js';
import { MaintenanceNotifications } from '../pubsub/maintenance-notifications.js';
import type { Server } from '../server.js';
import { clientKill, clientPause, clientUnblock, clientUnpause } from './client-control.js';
import { clientList } from './client-list.js';
import { ADMIN, NO_SCRIPT, refusal, rowsOf } from './row.js';

const row = rowsOf('connection', 'connection');

function clientInfo(client: Client, _args: readonly string[], server: Server): Reply {
  return new VerbatimReply('txt', `${clientLine(client, server.group.now())}\n`);
}

const PRINTABLE = /^[!-~]*$/;

function setName(client: Client, args: readonly string[]): Reply {
  if (!PRINTABLE.test(args[2]!)) {
    return refusal('Client names cannot contain spaces, newlines or special characters.');
  }
  client.metadata.declare('name', args[2]!);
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
  client.metadata.declare(attribute === 'lib-name' ? 'libName' : 'libVersion', args[3]!);
  return OK;
}

function clientReply(client: Client, args: readonly string[]): ServerResult {
  const mode = args[2]!.toLowerCase();
  if (mode !== 'on' && mode !== 'off' && mode !== 'skip') return SYNTAX;
  client.replyMode.turn(mode);
  return mode === 'on' ? OK : NO_REPLY;
}

/** Helios never sends REDIRECT, so the capability is only recorded. */
function clientCapa(client: Client, args: readonly string[]): Reply {
  const isNamed = args.slice(2).some((word) => word.toLowerCase() === 'redirect');
  client.metadata.turn('followsRedirects', isNamed);
  return OK;
}

function parseOnOff(text: string): boolean {
  const word = text.toLowerCase();
  if (word !== 'on' && word !== 'off') throw SYNTAX;
  return word === 'on';
}

function turnFlag(flag: 'noEvict' | 'noTouch'): Serve {
  return (client, args) => {
    client.metadata.turn(flag, parseOnOff(args[2]!));
    return OK;
  };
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
  row('client|getname', 2, NO_SCRIPT, ({ metadata }) => metadata.name || null, {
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
  row('client|no-touch', 3, NO_SCRIPT, turnFlag('noTouch'), {
    docs: ['7.2.0', 'O(1)', 'Sets whether commands of this connection mark keys as used.'],
  }),
  row('client|list', -2, ADMIN, clientList, {
    scope: 'shard',
    differs:
      'It covers [all members](../use/clients.md#managing-clients), unless `SCOPE NODE` is given.',
    tips: ['nondeterministic_output'],
    docs: [
      '2.4.0',
      'O(N) for N connections',
      'Lists connections by TYPE, USER, ID, ADDR, LADDR, IP, NAME, DB, FLAGS, IDLE, MAXAGE, CAPA, ' +
        'LIB-NAME or LIB-VER.',
    ],
  }),
  row('client|kill', -3, ADMIN, clientKill, {
    scope: 'shard',
    audited: true,
    differs: 'With an address or `SCOPE NODE`, it acts only on this node.',
    docs: [
      '2.4.0',
      'O(N) for N connections',
      'Closes connections, with the filters of CLIENT LIST.',
    ],
  }),
  row('client|no-evict', 3, ADMIN, turnFlag('noEvict'), {
    docs: ['7.0.0', 'O(1)', 'Sets whether this connection may be closed to free memory.'],
  }),
  row('client|pause', -3, ADMIN, clientPause, {
    scope: 'shard',
    audited: true,
    differs: 'With `SCOPE NODE`, it acts only on this node. In a cluster, keys still expire.',
    docs: ['3.0.0', 'O(1)', 'Suspends all commands, or writes only.'],
  }),
  row('client|unpause', 2, ADMIN, clientUnpause, {
    scope: 'shard',
    docs: ['6.2.0', 'O(N) for N paused connections', 'Ends CLIENT PAUSE.'],
  }),
  row('client|unblock', -3, ADMIN, clientUnblock, {
    scope: 'shard',
    docs: ['5.0.0', 'O(1)', 'Ends the blocking command of another connection.'],
  }),
];
