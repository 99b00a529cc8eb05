// What the HTTP API reports about mail nodes. Browser code imports these types too.

export interface MailNode {
  readonly node_id: string;
  readonly region: string;
  /** Unix time in ms. */
  readonly started_at: number;
  /** Number of open SMTP sessions. */
  readonly connections: number;
  readonly deliveries: number;
  /** The size of the shared queue and its limit, 0 for none. */
  readonly queue_bytes?: number;
  readonly queue_max_bytes?: number;
  /** Why new mail gets 452; empty if it is accepted. */
  readonly queue_refusal?: string;
  /** Which shared lists it follows; see ListFacts. */
  readonly lists?: { readonly secrets: readonly string[]; readonly suppressions: boolean };
  /** `active`, `draining` (entering maintenance), `maintenance` or `failed`. */
  readonly state: string;
  /** Unix time in ms. Set only for a node that is down. */
  readonly silent_since?: number;
}

/** The number of requests that a rate limit has refused recently. */
export interface Refusals {
  readonly of: 'mail' | 'postfix' | 'jobs';
  /** The name of the limit, or of the rate-limited queue. */
  readonly name: string;
  readonly refused: number;
}
