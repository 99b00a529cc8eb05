// MONITOR: sends every command of this node's clients and of their scripts to the connections that
// asked for it. Administrative commands and secrets are left out. Without such connections a
// command costs one comparison.

import type { Command } from '../../commands/spec.js';
import { OK, type Reply, SimpleString } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { ServerCommand } from '../command.js';
import { redact } from '../monitoring/redaction.js';
import { perServer } from '../per-server.js';
import type { Server } from '../server.js';
import { ADMIN, refusal, rowsOf } from './row.js';

const IN_MULTI = refusal("MONITOR isn't allowed for DENY BLOCKING client");

export class Monitor {
  static readonly of = perServer((server) => new Monitor(server));

  readonly #server: Server;
  readonly #watchers = new Set<Client>();

  private constructor(server: Server) {
    this.#server = server;
  }

  get isActive(): boolean {
    return this.#watchers.size > 0;
  }

  has(client: Client): boolean {
    return this.#watchers.has(client);
  }

  start(client: Client): void {
    this.#watchers.add(client);
    const { machine } = this.#server.group;
    if (machine.scripting === null) return;
    // The commands that scripts call are shown only for this node's own clients.
    machine.scripting.running.onCall = (command, args, db) => {
      const isShown = !machine.appliesForeign && !command.flags.includes('admin');
      if (isShown) this.#show(command, args, db, 'lua');
    };
  }

  /** Called on RESET and on disconnect. */
  stop(client: Client): void {
    if (!this.#watchers.delete(client) || this.isActive) return;
    const { scripting } = this.#server.group.machine;
    if (scripting !== null) scripting.running.onCall = null;
  }

  showCommand({ db, remote }: Client, args: readonly string[]): void {
    this.#show(this.#server.commands.find(args), args, db, remote);
  }

  #show(command: Command | null, args: readonly string[], db: number, by: string): void {
    const shown = redact(command, args, this.#server.group.machine.privileges.isReserved);
    const line = new SimpleString(monitorLine(shown, db, by, this.#server));
    for (const watcher of this.#watchers) watcher.push(line);
  }
}

function monitor(client: Client, _args: readonly string[], server: Server): Reply {
  if (client.inMulti) return IN_MULTI;
  Monitor.of(server).start(client);
  return OK;
}

/** Seconds since 1970 with six decimals, database and address, then each argument in quotes. */
function monitorLine(args: readonly string[], db: number, by: string, server: Server): string {
  const now = server.clock.now();
  const seconds = Math.floor(now / 1000);
  const micros = String(Math.floor((now - seconds * 1000) * 1000)).padStart(6, '0');
  return `${seconds}.${micros} [${db} ${by}] ${args.map(quoted).join(' ')}`;
}

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

function quoted(text: string): string {
  const escaped = text.replace(
    /[^ !#-[\]-~]/g,
    (byte) => ESCAPES[byte] ?? `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
  return `"${escaped}"`;
}

export const monitorCommands: readonly ServerCommand[] = [
  rowsOf('server', 'node')('monitor', 1, ADMIN, monitor, {
    docs: ['1.0.0', 'O(1)', 'Shows all commands that the clients of this node send.'],
  }),
];
