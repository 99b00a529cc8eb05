// This node's slow log and clients, as a user may see them.

import type { ClientsReport, SlowCommand } from '../../../base/reports/inspection.js';
import { keysOf } from '../../commands/key-specifications.js';
import type { Command } from '../../commands/spec.js';
import { ARG_LENGTH_MAX, ARGS_MAX, type CommandLogEntry } from '../monitoring/command-log.js';
import type { Server } from '../server.js';
import { formatName } from './byte-text.js';
import type { Viewer } from './viewer.js';

export const ACTIVITY_ROWS_MAX = 100;
const CLIENT_NAME_BYTES_MAX = 128;
/** Arguments are listed until they reach this size. */
const COMMAND_BYTES_MAX = 512;

/** Node ids are unique only within a shard, so a sharded cluster adds the shard's id. */
export function nodeLabel({ group }: Server, id = group.status().nodeId): string {
  const { map, self } = group.machine.slots;
  return map === null ? id : `${id}@${self.slice(0, 8)}`;
}

export function nodeSlowlog(viewer: Viewer): SlowCommand[] {
  const { server, readsAllKeys } = viewer;
  const node = nodeLabel(server);
  return server.instruments.slowlog.latest(ACTIVITY_ROWS_MAX).map((entry) => {
    const command = server.commands.find(entry.args);
    const isVisible = readsAllKeys
      ? !entry.args.some(server.group.machine.privileges.isReserved)
      : command !== null && namesOnlyReadableKeys(viewer, command, entry);
    // The name of a script, function or subcommand is not hidden.
    const nameLength = /^evalsha|^fcall|\|/.test(command?.name ?? '') ? 2 : 1;
    const args = isVisible ? entry.args : entry.args.slice(0, nameLength);
    return {
      node,
      time: entry.time * 1000,
      micros: entry.value,
      user: formatName(entry.user),
      address: entry.remote,
      client_name: formatName(entry.clientName, CLIENT_NAME_BYTES_MAX),
      db: entry.db,
      args: formatArguments(args),
      redacted: args.length < entry.args.length,
    };
  });
}

function formatArguments(args: readonly string[]): string[] {
  const shown: string[] = [];
  let bytes = 0;
  for (const arg of args) {
    if (bytes > COMMAND_BYTES_MAX) return [...shown, '…'];
    shown.push(formatName(arg));
    bytes += arg.length;
  }
  return shown;
}

/**
 * False whenever the entry does not prove it. Scripts, SORT and commands without keys can name a
 * key in any argument, COPY can reach another database, and a truncated key cannot be checked.
 */
function namesOnlyReadableKeys(
  viewer: Viewer,
  command: Command,
  { args, db }: CommandLogEntry,
): boolean {
  if (command.group === 'scripting' || command.name.startsWith('sort')) return false;
  const mayLackKeys = args.length >= ARGS_MAX && command.onlyKeyAt === 0;
  if (mayLackKeys || command.databases !== null) return false;
  const keys = keysOf(command.keys, args);
  return (
    keys.length > 0 &&
    keys.every(
      ({ at, use }) =>
        use !== 'not_key' && args[at]!.length <= ARG_LENGTH_MAX && viewer.mayRead(db, args[at]!),
    )
  );
}

/** Buffers below this size are normal, and do not affect the order. */
const BUFFER_STEP_BYTES = 1024 * 1024;

export function busiestClients<T extends { readonly bytes: number; readonly commands: number }>(
  clients: readonly T[],
): T[] {
  const steps = ({ bytes }: T): number => Math.floor(bytes / BUFFER_STEP_BYTES);
  return clients
    .toSorted((a, b) => steps(b) - steps(a) || b.commands - a.commands)
    .slice(0, ACTIVITY_ROWS_MAX);
}

export function nodeClients({ server }: Viewer): Omit<ClientsReport, 'missing'> {
  const node = nodeLabel(server);
  const now = server.group.now();
  const all = Array.from(server.clients.values(), (client) => ({
    client,
    bytes: client.memory,
    commands: client.activity.commandsProcessed,
  }));
  return {
    total: all.length,
    clients: busiestClients(all).map(({ client, bytes, commands }) => ({
      node,
      address: client.remote,
      name: formatName(client.metadata.name, CLIENT_NAME_BYTES_MAX),
      user: formatName(client.user.name),
      commands,
      last_command: client.activity.lastCommand,
      idle_ms: Math.max(0, Math.round(now - client.activity.lastActiveAt)),
      bytes,
    })),
  };
}
