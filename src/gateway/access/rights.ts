// Whether the sender of a request may do what it asks, also while it waits or streams. Rights end
// when the user is deleted, switched off or narrowed, or gets another password, and with a logout.

import { HttpError } from '../../platform/http.js';
import type { Server } from '../../store/server/server.js';
import type { ApiCaller, Authentication } from './authentication.js';
import { mayRun, nameOf } from './roles.js';

/** Tokens expire without a change of the users. */
const CHECK_MS = 5000;

/** Throws an HttpError if the rights have ended. */
type Check = () => unknown;

export class Rights {
  readonly #server: Server;
  readonly #authentication: Authentication;
  readonly #watched = new Map<Check, () => void>();
  readonly close: () => void;

  constructor(server: Server, authentication: Authentication) {
    const { clock, group } = server;
    this.#server = server;
    this.#authentication = authentication;
    // Not while the entry is applied.
    group.machine.users.onChange(() => clock.endOfTurn(() => this.#checkAll()));
    const timer = clock.every(CHECK_MS, () => this.#checkAll());
    this.close = () => timer.cancel();
  }

  /**
   * Returns the caller with the present rights. `permission`: that of a route. Throws an HttpError
   * if they do not suffice, or if the session has expired or was revoked.
   */
  check(caller: ApiCaller, permission: string): ApiCaller {
    const user = this.#authentication.presentUser(caller);
    if (user === null)
      throw new HttpError(401, 'the session has expired or was revoked; log in again');
    if (permission !== 'login' && !mayRun(this.#server, user, permission)) {
      const command = permission.toUpperCase();
      throw new HttpError(403, `the user ${nameOf(user)} may not do this; it needs ${command}`);
    }
    return { ...caller, user };
  }

  /** Calls `lost` once `check` throws. Returns what ends the watch. */
  watch(check: Check, lost: () => void): () => void {
    this.#watched.set(check, lost);
    return () => this.#watched.delete(check);
  }

  #checkAll(): void {
    for (const [check, lost] of this.#watched) {
      try {
        check();
      } catch (error) {
        if (!(error instanceof HttpError)) throw error;
        this.#watched.delete(check);
        lost();
      }
    }
  }
}
