// What helios-cli, the HTTP API and the dashboard report about one counter of a rate limit.

export interface LimitUsage {
  /** `mail` for mail nodes and policy servers, and `app` for a RateLimiter. */
  readonly source: 'mail' | 'app';
  readonly name: string;
  /** What the limit counts by, such as `user`; `key` for a RateLimiter without `by`. */
  readonly by: string;
  /** The client, user or key, as the limit counts it. */
  readonly key: string;
  /** Such as `100 per 1m, token-bucket`. It includes any override. */
  readonly rule: string;
  /** For a leaky bucket, the number of turns that are taken. */
  readonly used: number;
  /** The quota, or the capacity of a token bucket. Null if it is unlimited or unknown. */
  readonly max: number | null;
  /** Unix time in ms; null without a lockout. */
  readonly locked_until: number | null;
}
