// Tells a broken DNS resolver from a broken domain, so that `doctor` can name the node.

export const BROKEN_RESOLVER = 'MX lookups fail';

/** Timeouts and SERVFAIL may be the domain's fault, so they count only across this many domains. */
const DOMAINS_MIN = 3;
const REFUSALS = ['ECONNREFUSED', 'EREFUSED'];

export class ResolverHealth {
  /** The domains that have failed since the last answer. */
  readonly #domains = new Set<string>();
  #problem: string | null = null;

  get problems(): string[] {
    return this.#problem === null ? [] : [this.#problem];
  }

  reset(): void {
    this.#domains.clear();
    this.#problem = null;
  }

  noteFailure(domain: string, code: string): void {
    if (this.#domains.size < DOMAINS_MIN) this.#domains.add(domain);
    if (this.#domains.size < DOMAINS_MIN && !REFUSALS.includes(code)) return;
    this.#problem = `${BROKEN_RESOLVER} (${code} for ${domain})`;
  }
}
