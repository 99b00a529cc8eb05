// Finds the SMTPServer of a session in a program that wraps onConnect and listens by itself. What a
// session may be offered depends on that server's certificate, but smtp-server passes its callbacks
// no reference to it, and the program may have its own copy of the package. All copies extend
// EventEmitter and assign `secureContext` in their constructor, so an inherited setter sees them.

import { EventEmitter } from 'node:events';
import type { SMTPServer, SMTPServerSession } from 'smtp-server';

export interface ServedSession {
  readonly server: SMTPServer;
  /** smtp-server's own object, of which a program may pass us a copy. */
  readonly session: SMTPServerSession;
}

/** A server option: a callback for each greeting, which runs even if onConnect was replaced. */
export const ON_GREETING = Symbol('onGreeting');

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

function register(server: SMTPServer): void {
  servers.add(new WeakRef(server));
  const options = server.options as { [ON_GREETING]?: (id: string) => void } | undefined;
  const onGreeting = options?.[ON_GREETING];
  if (onGreeting === undefined) return;
  (server as EventEmitter).on('connect', ({ id }: { id: string }) => onGreeting(id));
}

export function findCustomSession(id: string): ServedSession | null {
  for (const reference of servers) {
    const server = reference.deref();
    if (server === undefined) {
      servers.delete(reference);
      continue;
    }
    // A server whose constructor has thrown has no connections.
    for (const { session } of server.connections ?? []) {
      if (session.id === id) return { server, session };
    }
  }
  return null;
}
