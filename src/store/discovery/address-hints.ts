// The discovered Raft addresses of unreachable members. A hint outlives a lookup that misses its
// member: withdrawing it would restart the dialer, which begins with the member's old address.

/** Limited, because a hint takes precedence over the address in the member's own greeting. */
export const HINT_MS = 15_000;

export class AddressHints {
  readonly #hints = new Map<string, { readonly address: string; readonly until: number }>();

  /** Adds the result of a lookup, and returns all current hints by member ID. `now`: monotonic ms. */
  update(found: ReadonlyMap<string, string>, now: number): Map<string, string> {
    for (const [id, address] of found) this.#hints.set(id, { address, until: now + HINT_MS });
    for (const [id, { until }] of this.#hints) if (until <= now) this.#hints.delete(id);
    return new Map([...this.#hints].map(([id, { address }]) => [id, address]));
  }
}
