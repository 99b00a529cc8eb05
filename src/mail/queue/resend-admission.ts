// Applies today's suppressions and disabled logins to a resend. Rate limits do not apply, because
// the message was counted when it was submitted.

import type { JobStore } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { loginScopeOf } from '../address/login-scope.js';
import { findSuppression, storedReason } from '../address/suppression-entry.js';
import { type ListKeys, listKeys } from '../list-keys.js';
import type { MailPayload } from './queue.js';

export class ResendAdmission {
  readonly #store: JobStore;
  readonly #keys: ListKeys;
  readonly #clock: Clock;

  constructor(store: JobStore, namespace: string, clock: Clock) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.#clock = clock;
  }

  /**
   * The reason for each refused recipient. With `isById`, a suppression that this message's own
   * failure has caused does not count.
   */
  async refusals(
    { facts, failures }: MailPayload,
    recipients: readonly string[],
    isById: boolean,
  ): Promise<Map<string, string>> {
    if (await this.#isDisabled(facts.user)) {
      return new Map(recipients.map((to) => [to, `the login ${facts.user} is disabled`]));
    }
    const login = loginScopeOf(facts.user);
    const entries = await Promise.all(
      recipients.map((to) =>
        findSuppression(this.#store, this.#keys.suppressions, to, login, this.#clock.now()),
      ),
    );
    const refusals = new Map<string, string>();
    for (const [at, to] of recipients.entries()) {
      const entry = entries[at];
      if (!entry) continue;
      const isOwnBounce =
        entry.source === 'bounce' &&
        entry.expiresAt !== null &&
        failures.some((one) => one.to === to && storedReason(one.reason) === entry.reason);
      if (!isById || !isOwnBounce) refusals.set(to, `it is suppressed (${entry.source})`);
    }
    return refusals;
  }

  /** Reads the login's summary, because an operator may lack the secret of its record. */
  async #isDisabled(user: string): Promise<boolean> {
    if (user === '') return false;
    const summary = await this.#store.command(
      'hget',
      this.#keys.login,
      user.normalize().toLowerCase(),
    );
    return summary !== null && JSON.parse(String(summary)).state === 'disabled';
  }
}
