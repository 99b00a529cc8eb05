// Tells a broken DNS resolver from a broken domain, so that `doctor` can name the node.

export const BROKEN_RESOLVER = 'MX lookups fail';

/** Timeouts and SERVFAIL may be the domain's fault, so they count only across this many domains. */
const DOMAINS_MIN = 3;
const REFUSAL_CODES = ['ECONNREFUSED', 'EREFUSED'];

export class ResolverHealth {
  /** The domains that have failed since the last answer. */
  readonly #failedDomains = new Set<string>();
  #problem: string | null = null;

  get problems(): string[] {
    return this.#problem === null ? [] : [this.#problem];
  }

  reset(): void {
    this.#failedDomains.clear();
    this.#problem = null;
  }

  noteFailure(domain: string, code: string): void {
    if (this.#failedDomains.size < DOMAINS_MIN) this.#failedDomains.add(domain);
    if (this.#failedDomains.size < DOMAINS_MIN && !REFUSAL_CODES.includes(code)) return;
    this.#problem = `${BROKEN_RESOLVER} (${code} for ${domain})`;
  }
}
