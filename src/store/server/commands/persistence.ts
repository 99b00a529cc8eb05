// SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE, SHUTDOWN. All three ways to save take a snapshot: an RDB
// file that replaces the log before it. Clients are served meanwhile.

import { reasonOf } from '../../../base/errors.js';
import type { Timer } from '../../../platform/time/clock.js';
import { NOT_IN_MULTI, SYNTAX } from '../../commands/errors.js';
import { OK, type Reply, SimpleString } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, NO_REPLY, type ServerCommand, type ServerResult } from '../command.js';
import type { Server } from '../server.js';
import { inScripts, refusal, rowsOf } from './row.js';

const row = rowsOf('server', 'node');

const SAVE_IN_PROGRESS = refusal('Background save already in progress');
const CANCELLED = new SimpleString('Background saving cancelled');
const NOT_SAVING = refusal('Background saving is currently not in progress or scheduled');
const ALREADY_REWRITING = refusal('Background append only file rewriting already in progress');
const SAVE_TEXTS = [
  new SimpleString('Background saving started'),
  new SimpleString('Background saving scheduled'),
] as const;
const REWRITE_TEXTS = [
  new SimpleString('Background append only file rewriting started'),
  new SimpleString('Background append only file rewriting scheduled'),
] as const;

function save(client: Client, _args: readonly string[], server: Server): ServerResult {
  if (server.group.persistence().snapshotRunning) return SAVE_IN_PROGRESS;
  if (client.inMulti) return NOT_IN_MULTI;
  server.group.services.snapshots.take(true).then(
    () => client.resolve(OK),
    (error: unknown) => client.resolve(refusal(`Snapshot failed: ${reasonOf(error)}`)),
  );
  return DEFERRED;
}

/** In EXEC the reply says "scheduled", as in Redis: the snapshot starts when EXEC has ended. */
function startSnapshot(
  client: Client,
  server: Server,
  running: Reply,
  texts: readonly [started: Reply, scheduled: Reply],
): Reply {
  if (server.group.persistence().snapshotRunning) return running;
  // The outcome is in INFO persistence (rdb_last_bgsave_status) and in the log file.
  server.group.services.snapshots.take(false).catch(() => {});
  return texts[client.inMulti ? 1 : 0];
}

const SCHEDULE_POLL_MS = 100;
const scheduledSaves = new WeakMap<Server, Timer>();

/** Starts a snapshot after the running one, which lacks the writes since it began. */
function scheduleSave(server: Server): void {
  if (scheduledSaves.has(server)) return;
  const timer = server.clock.every(SCHEDULE_POLL_MS, () => {
    if (server.group.persistence().snapshotRunning) return;
    cancelScheduledSave(server);
    server.group.services.snapshots.take(false).catch(() => {});
  });
  scheduledSaves.set(server, timer);
}

function cancelScheduledSave(server: Server): boolean {
  scheduledSaves.get(server)?.cancel();
  return scheduledSaves.delete(server);
}

function bgsave(client: Client, args: readonly string[], server: Server): Reply {
  if (args.length === 2 && args[1]!.toLowerCase() === 'cancel') {
    const wasScheduled = cancelScheduledSave(server);
    return server.group.services.snapshots.cancel() || wasScheduled ? CANCELLED : NOT_SAVING;
  }
  if (args.length > 2 || (args.length === 2 && args[1]!.toLowerCase() !== 'schedule'))
    return SYNTAX;
  if (args.length === 2 && server.group.persistence().snapshotRunning) {
    scheduleSave(server);
    return SAVE_TEXTS[1];
  }
  return startSnapshot(client, server, SAVE_IN_PROGRESS, SAVE_TEXTS);
}

function bgrewriteaof(client: Client, _args: readonly string[], server: Server): Reply {
  return startSnapshot(client, server, ALREADY_REWRITING, REWRITE_TEXTS);
}

function lastsave(_client: Client, _args: readonly string[], server: Server): Reply {
  return Math.floor(server.group.persistence().lastSnapshotAt / 1000);
}

const SHUTDOWN_WORDS: ReadonlySet<string> = new Set(['nosave', 'save', 'now', 'force', 'abort']);

/**
 * NOW and FORCE have no effect: the node never waits for replicas, and stops even if the snapshot
 * fails.
 */
function shutdown(_client: Client, args: readonly string[], server: Server): ServerResult {
  const words = new Set(args.slice(1).map((word) => word.toLowerCase()));
  for (const word of words) if (!SHUTDOWN_WORDS.has(word)) return SYNTAX;
  if (words.has('abort')) {
    return words.size > 1 ? SYNTAX : refusal('No shutdown in progress.');
  }
  if (words.has('save') && words.has('nosave')) return SYNTAX;
  server.shutdown({ save: words.has('save') });
  return NO_REPLY;
}

const SHUTDOWN_FLAGS = ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'allow_busy'] as const;

export const persistenceCommands: readonly ServerCommand[] = [
  row('save', 1, ['admin', 'noscript', 'no_async_loading', 'no_multi'], save, {
    audited: true,
    docs: ['1.0.0', 'O(N) for N keys', 'Takes a snapshot and waits until it is on disk.'],
  }),
  row('bgsave', -1, ['admin', 'noscript', 'no_async_loading'], bgsave, {
    audited: true,
    differs: 'Snapshots do not block clients, and recent log entries are kept for lagging members.',
    docs: ['1.0.0', 'O(1)', 'Starts a snapshot, or stops the one that runs with CANCEL.'],
  }),
  row('bgrewriteaof', 1, ['admin', 'noscript', 'no_async_loading'], bgrewriteaof, {
    docs: ['1.0.0', 'O(1)', 'Starts a snapshot, after which the log before it is deleted.'],
  }),
  row('lastsave', 1, ['loading', 'stale', 'fast'], lastsave, {
    // Everything that a script can see is already durable on a quorum.
    run: inScripts(({ now }) => Math.floor(now / 1000)),
    categories: ['+admin', '+dangerous'],
    tips: ['nondeterministic_output'],
    docs: ['1.0.0', 'O(1)', 'Returns the Unix time of the last snapshot.'],
  }),
  row('shutdown', -1, SHUTDOWN_FLAGS, shutdown, {
    audited: true,
    differs: '`NOW` and `FORCE` have no effect: the node never waits for replicas.',
    docs: ['1.0.0', 'O(N) for N keys', 'Shuts this node down gracefully.'],
  }),
];
