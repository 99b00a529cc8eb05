// Commands that need the connection or the server and not only the keyspace. Their rows have a few
// more facts than those of data commands, for dispatch.

import type { Command } from '../commands/spec.js';
import type { Reply } from '../resp/reply.js';
import type { Client } from './client.js';
import type { Server } from './server.js';

/**
 * Returned instead of a reply by a command that replies later, through `Client.resolve`. Its place
 * in the order of replies is kept, and later commands of the connection wait. Until then it may
 * send any number of writes through the log, one after the other (features/own-write.ts).
 */
export const LATER = Symbol('replies later');

/** Returned by a command that has no reply (CLIENT REPLY OFF, QUIT after its own write). */
export const NOTHING = Symbol('no reply');

export type ServerResult = Reply | typeof LATER | typeof NOTHING;

export type Serve = (client: Client, args: readonly string[], server: Server) => ServerResult;

/** Facts for which most server commands have the default. */
export interface ServerFacts {
  /** The part of dispatch that runs the command. `leave` acts at once inside MULTI too. */
  readonly route: 'server' | 'select' | 'multi' | 'exec' | 'discard' | 'watch' | 'leave';
  /**
   * Runs before the commands ahead of it have their replies: it neither depends on them nor changes
   * how they are written (PING, SELECT).
   */
  readonly immediate: boolean;
  /** What `onAction` is not told, if that is less than `hides`; null if it is the same. */
  readonly auditHides: Command['hides'] | null;
  /** Changes what all members share, through the log. */
  readonly throughLog: boolean;
  /** Needs nothing of the group, so it is answered before there is one. */
  readonly withoutGroup: boolean;
  /** Allowed in RESP2 while the connection is subscribed to a channel. */
  readonly whileSubscribed: boolean;
}

export interface ServerCommand extends Command, ServerFacts {
  /** Replies to a client. `run` is what a script gets. */
  readonly serve: Serve;
}

export function isServerCommand(command: Command): command is ServerCommand {
  return 'serve' in command;
}
