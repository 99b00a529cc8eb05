// Who takes jobs over HTTP, so that operators see who works on a queue. Only the node that gave the
// jobs knows when they are done; otherwise they count until their leases end.

import type { JobQueue } from '../client/jobs/jobs.js';
import type { Presence } from '../client/jobs/presence.js';
import type { HttpRequest } from '../platform/http.js';
import type { ApiCaller } from './access/authentication.js';
import { nameOf } from './access/roles.js';

const KNOWN_MAX = 1000;

interface Who {
  readonly caller: ApiCaller | null;
  readonly request: HttpRequest;
}

export class HttpWorkers {
  readonly #known = new Map<string, Presence>();

  took(who: Who, queue: JobQueue, ids: readonly string[], leaseMs: number): void {
    const name = nameFor(who);
    const key = `${queue.name} ${name}`;
    const presence = this.#known.get(key) ?? this.#add(key, queue.presence(name));
    for (const id of ids) presence?.took(id, leaseMs);
  }

  ended(who: Who, queue: JobQueue, id: string): void {
    this.#known.get(`${queue.name} ${nameFor(who)}`)?.ended(id);
  }

  close(): void {
    for (const presence of this.#known.values()) presence.close();
    this.#known.clear();
  }

  /** Null if there are too many. */
  #add(key: string, presence: Presence): Presence | null {
    if (this.#known.size >= KNOWN_MAX) {
      for (const [name, { isIdle }] of this.#known) if (isIdle) this.#known.delete(name);
    }
    if (this.#known.size >= KNOWN_MAX) return null;
    this.#known.set(key, presence);
    return presence;
  }
}

/** Each request may have a port of its own. */
function nameFor({ caller, request }: Who): string {
  return `${nameOf(caller!.user)} at ${request.connection.remote.replace(/:\d+$/, '')}`;
}
