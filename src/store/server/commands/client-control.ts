// CLIENT KILL, PAUSE, UNPAUSE and UNBLOCK: at the node that receives the command, and at the other
// members of its shard (shard-orders.ts).

import { integer, milliseconds } from '../../commands/arguments.js';
import { NOT_INTEGER, SYNTAX } from '../../commands/errors.js';
import { waitUntil } from '../../platform/wait-until.js';
import { ErrorReply, OK } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { Serve } from '../command.js';
import type { Server } from '../server.js';
import { filtered, parseScope, readFilter } from './client-filter.js';
import { pauseClients } from './pause.js';
import { refusal } from './row.js';
import { awaitsMembers, BEHIND, parseOrder, runOrder } from './shard-orders.js';

const NO_SUCH_CLIENT = refusal('No such client');
/** How long a member that lags waits for the sender's changes of users. */
const CATCH_UP_MS = 1000;

/** Accepts filters, or the legacy form with a single address. */
export const clientKill: Serve = (client, args, server) => {
  if (args.length === 3) {
    const doomed = [...server.clients.values()].filter(({ remote }) => remote === args[2]);
    return closeAll(doomed, client) === 0 ? NO_SUCH_CLIENT : OK;
  }
  const filter = readFilter(args, server, 'kill');
  const { ids, names } = filter;
  // Clients of two members can have the same address, such as a port of 127.0.0.1.
  const usualScope = names.has('addr') || names.has('laddr') ? 'node' : 'shard';
  const areAllHere = ids?.every((id) => server.clients.has(id)) === true;
  return runOrder(client, args, server, areAllHere ? 'node' : (filter.scope ?? usualScope), {
    actHere: () => closeAll(filtered(server, client, filter), client),
    countMax: ids?.length ?? Number.POSITIVE_INFINITY,
    reply: (count) => count,
  });
};

/** A tool may send CLIENT KILL to all members at once. Each of its connections gets its reply. */
function closeAll(doomed: readonly Client[], caller: Client | null): number {
  for (const client of doomed) {
    if (client === caller || awaitsMembers(client)) client.closeAfterReply();
    else client.close('now');
  }
  return doomed.length;
}

interface PauseRequest {
  readonly ms: number;
  readonly mode: 'all' | 'write';
  readonly scope: 'node' | 'shard';
}

function parsePause(args: readonly string[]): PauseRequest {
  const hasScope = args.length > 4 && args.at(-2)!.toLowerCase() === 'scope';
  const words = args.slice(3, hasScope ? -2 : undefined);
  const mode = (words[0] ?? 'all').toLowerCase();
  if (mode !== 'all' && mode !== 'write') throw refusal('CLIENT PAUSE mode must be WRITE or ALL');
  if (words.length > 1) throw SYNTAX;
  return {
    ms: milliseconds(args[2] ?? ''),
    mode,
    scope: hasScope ? parseScope(args.at(-1)!) : 'shard',
  };
}

/** Replies only once the pending writes of all members have been applied. */
export const clientPause: Serve = (client, args, server) => {
  const { ms, mode, scope } = parsePause(args);
  return runOrder(client, args, server, scope, {
    actHere() {
      pauseClients(server, ms, mode);
      return 0;
    },
    settled: () => pendingWrites(server, ms),
    reply: () => OK,
  });
};

/** Resolves when this node's writes are applied, or the pause is over. Null if there are none. */
function pendingWrites({ clock, gates, group }: Server, ms: number): Promise<unknown> | null {
  const isDone = (): boolean => group.waitingBytes === 0 || gates.find('pause') === undefined;
  return isDone() ? null : waitUntil(clock, ms, isDone);
}

export const clientUnpause: Serve = (client, args, server) =>
  runOrder(client, args, server, 'shard', { actHere: () => unpause(server), reply: () => OK });

function unpause({ gates }: Server): number {
  gates.open('pause');
  return 0;
}

interface UnblockRequest {
  readonly id: number;
  readonly how: 'timeout' | 'error';
}

function parseUnblock(args: readonly string[]): UnblockRequest {
  const how = (args[3] ?? 'timeout').toLowerCase();
  if (how !== 'timeout' && how !== 'error') {
    throw refusal('CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  return { id: integer(args[2] ?? '', NOT_INTEGER), how };
}

export const clientUnblock: Serve = (client, args, server) => {
  const request = parseUnblock(args);
  return runOrder(
    client,
    args.slice(0, 4),
    server,
    server.clients.has(request.id) ? 'node' : 'shard',
    {
      actHere: () => unblock(server, request),
      countMax: 1,
      reply: (count) => count,
    },
  );
};

function unblock({ clients }: Server, { id, how }: UnblockRequest): number {
  return clients.get(id)?.unblock(how) ? 1 : 0;
}

/** Executes another member's order. The answer is empty for an order that is not understood. */
export async function obeyOrder(server: Server, text: string): Promise<string> {
  const order = parseOrder(text);
  if (order === null) return '';
  const { args, index } = order;
  try {
    switch (args[1]?.toLowerCase()) {
      case 'kill':
        return await obeyKill(server, args, index);
      case 'pause': {
        const { ms, mode } = parsePause(args);
        pauseClients(server, ms, mode);
        await pendingWrites(server, ms);
        return '0';
      }
      case 'unpause':
        return String(unpause(server));
      case 'unblock':
        return String(unblock(server, parseUnblock(args)));
      default:
        return '';
    }
  } catch (error) {
    if (error instanceof ErrorReply) return '';
    throw error;
  }
}

/** A user that was just disabled could log in again at a member that has not applied the change. */
async function obeyKill(server: Server, args: readonly string[], index: number): Promise<string> {
  const isCurrent = (): boolean => server.group.appliedIndex >= index;
  const namesUser = args.some((word) => /^(?:not-)?user$/i.test(word));
  const isBehind = namesUser && !(await waitUntil(server.clock, CATCH_UP_MS, isCurrent));
  try {
    const count = closeAll(filtered(server, null, readFilter(args, server, 'kill')), null);
    return isBehind ? BEHIND : String(count);
  } catch (error) {
    // This member does not know the user yet.
    if (error instanceof ErrorReply && isBehind) return BEHIND;
    throw error;
  }
}
