// Finds the servers that a program creates from `serverOptions`. What a session may be offered
// depends on its server's certificate, but smtp-server passes its callbacks no reference to it, and
// the program may have its own copy of the package. All copies extend EventEmitter and assign
// `secureContext` in their constructor, so an inherited setter sees them.

import { EventEmitter } from 'node:events';
import type { SMTPServer } from 'smtp-server';
import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import type { CommandRules } from './command-rules.js';

/** A server option: the rules for its connections, which apply even if onConnect was replaced. */
export const RULES = Symbol('commandRules');

const PROPERTY = 'secureContext';
const servers = new Set<WeakRef<SMTPServer>>();
let isWatching = false;

/** Records the servers that are created from now on. The assignment itself works as usual. */
export function watchCustomServers(): void {
  if (isWatching) return;
  isWatching = true;
  // Another copy of this library may be watching too.
  const earlier = Object.getOwnPropertyDescriptor(EventEmitter.prototype, PROPERTY)?.set;
  Reflect.defineProperty(EventEmitter.prototype, PROPERTY, {
    configurable: true,
    set(this: EventEmitter, value: unknown) {
      earlier?.call(this, value);
      const ordinary = { value, writable: true, enumerable: true, configurable: true };
      Object.defineProperty(this, PROPERTY, ordinary);
      if ('onMailFrom' in this) register(this as SMTPServer);
    },
  });
}

/** Runs within the server's constructor. */
function register(server: SMTPServer): void {
  servers.add(new WeakRef(server));
  const rules = (server.options as { [RULES]?: CommandRules } | undefined)?.[RULES];
  if (rules === undefined) return;
  void Promise.resolve().then(() => {
    if (server.connections !== undefined) rules.secure(server);
  });
  const connect = server.connect.bind(server);
  server.connect = (socket, options) => {
    connect(socket, options);
    // Such a program decides by itself, unless it calls our onConnect.
    if (rules.allowsClearTextByItself(server)) return;
    for (const connection of server.connections) {
      if (connection._socket === socket) rules.restrict(connection);
    }
  };
}

/** The connection of a session, of which a program may pass us a copy. `known` are tried first. */
export function findConnection(id: string, known: readonly SMTPServer[]): SMTPConnection | null {
  for (const server of [...known, ...liveServers()]) {
    // A server whose constructor has thrown has no connections.
    for (const connection of server.connections ?? []) {
      if (connection.session.id === id) return connection;
    }
  }
  return null;
}

function* liveServers(): Generator<SMTPServer> {
  for (const reference of servers) {
    const server = reference.deref();
    if (server === undefined) servers.delete(reference);
    else yield server;
  }
}
