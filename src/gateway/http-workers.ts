// Tracks HTTP workers, so that operators can see who works on a queue. A job that is acknowledged
// on another node stays listed until its lease expires.

import type { JobQueue } from '../client/jobs/jobs.js';
import type { Presence } from '../client/jobs/presence.js';
import type { HttpRequest } from '../platform/http/http.js';
import type { ApiCaller } from './access/authentication.js';
import { nameOf } from './access/roles.js';

const WORKERS_MAX = 1000;

interface Requester {
  readonly caller: ApiCaller | null;
  readonly request: HttpRequest;
}

export class HttpWorkers {
  readonly #workers = new Map<string, Presence>();

  took(requester: Requester, queue: JobQueue, ids: readonly string[], leaseMs: number): void {
    const name = workerName(requester);
    const key = `${queue.name} ${name}`;
    const presence = this.#workers.get(key) ?? this.#trackWorker(key, queue.presence(name));
    for (const id of ids) presence?.took(id, leaseMs);
  }

  ended(requester: Requester, queue: JobQueue, id: string): void {
    this.#workers.get(`${queue.name} ${workerName(requester)}`)?.ended(id);
  }

  close(): void {
    for (const presence of this.#workers.values()) presence.close();
    this.#workers.clear();
  }

  /** Returns null if too many workers are tracked already. */
  #trackWorker(key: string, presence: Presence): Presence | null {
    if (this.#workers.size >= WORKERS_MAX) {
      for (const [name, { isIdle }] of this.#workers) if (isIdle) this.#workers.delete(name);
    }
    if (this.#workers.size >= WORKERS_MAX) return null;
    this.#workers.set(key, presence);
    return presence;
  }
}

/** Omits the port, which may change with every request. */
function workerName({ caller, request }: Requester): string {
  return `${nameOf(caller!.user)} at ${request.connection.remote.replace(/:\d+$/, '')}`;
}
