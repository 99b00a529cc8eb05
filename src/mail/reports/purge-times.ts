// Remembers when a login was purged, for as long as its report tokens are valid. A report about its
// mail must not bring data back, least of all for another customer who has got the same name.

import { createHash } from 'node:crypto';
import { script } from '../../client/jobs/lua.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import { mailKeys } from '../keys.js';
import * as lua from '../lua/texts.js';
import { TOKEN_LIFETIME_MS } from '../message/report-token.js';

/** Allows for a delivery that was in progress, and for the nodes' clocks. */
const KEEP_MS = TOKEN_LIFETIME_MS + 86_400_000;

const notePurge = script('note_purge', lua.notePurge);

export class PurgeTimes {
  readonly #store: JobStore;
  readonly #namespace: string;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#namespace = namespace;
  }

  /** Call once the nodes accept no more mail from the login. */
  async note(login: LoginScope): Promise<void> {
    const now = await storeTime(this.#store);
    await this.#store.script(notePurge, [this.#keyOf(login)], [now, KEEP_MS]);
  }

  async isPurgedSince(user: string, acceptedAt: number): Promise<boolean> {
    const purgedAt = await this.#store.command('get', this.#keyOf(loginScopeOf(user)));
    return purgedAt !== null && acceptedAt <= Number(purgedAt);
  }

  #keyOf(login: LoginScope): string {
    const digest = createHash('sha256').update(login).digest('base64url');
    return mailKeys(this.#namespace).purgeTime(digest);
  }
}
