// Authorizes requests, and rechecks long polls and streams while they are open. A caller loses
// access on logout, or when the user is deleted, disabled, restricted or given a new password.

import { HttpError } from '../../platform/http/http.js';
import type { Server } from '../../store/server/server.js';
import type { ApiCaller, Authentication } from './authentication.js';
import { mayRun, nameOf } from './roles.js';

/** Polling is needed because token expiry triggers no event. */
const RECHECK_INTERVAL_MS = 5000;

/** Throws an HttpError if the caller has lost access. */
type AccessCheck = () => unknown;

export class Authorization {
  readonly #server: Server;
  readonly #authentication: Authentication;
  readonly #onRevokedByCheck = new Map<AccessCheck, () => void>();
  readonly close: () => void;

  constructor(server: Server, authentication: Authentication) {
    const { clock, group } = server;
    this.#server = server;
    this.#authentication = authentication;
    // Deferred, so that the checks do not run inside `apply`.
    group.machine.users.onChange(() => clock.endOfTurn(() => this.#checkAll()));
    const timer = clock.every(RECHECK_INTERVAL_MS, () => this.#checkAll());
    this.close = () => timer.cancel();
  }

  /**
   * Returns the caller with the user's current ACL rules. Throws an HttpError if the user lacks the
   * route's permission, or if the session has expired or was revoked.
   */
  check(caller: ApiCaller, permission: string): ApiCaller {
    const user = this.#authentication.currentUser(caller);
    if (user === null)
      throw new HttpError(401, 'the session has expired or was revoked; log in again');
    if (permission !== 'login' && !mayRun(this.#server, user, permission)) {
      const command = permission.toUpperCase();
      throw new HttpError(403, `the user ${nameOf(user)} may not do this; it needs ${command}`);
    }
    return user === caller.user ? caller : { ...caller, user };
  }

  /** Calls `lost` once `check` throws. Returns a function that stops watching. */
  watch(check: AccessCheck, lost: () => void): () => void {
    this.#onRevokedByCheck.set(check, lost);
    return () => this.#onRevokedByCheck.delete(check);
  }

  #checkAll(): void {
    for (const [check, lost] of this.#onRevokedByCheck) {
      try {
        check();
      } catch (error) {
        if (!(error instanceof HttpError)) throw error;
        this.#onRevokedByCheck.delete(check);
        lost();
      }
    }
  }
}
