// OAuth 2 access tokens for XOAUTH2 logins, by the client credentials grant or the refresh token
// grant (RFC 6749, 4.4 and 6). Tokens live only in this node's memory.

import { rootCertificates } from 'node:tls';
import { z } from 'zod';
import { reasonOf } from '../../../base/errors.js';
import type { Clock } from '../../../platform/clock.js';
import { type HttpReply, httpRequest } from '../../../platform/http-client.js';
import { redact } from './redaction.js';

export interface OAuthClient {
  readonly tokenUrl: string;
  readonly clientId: string;
  readonly clientSecret: string | undefined;
  /** Without a refresh token, the client credentials grant is used. */
  readonly refreshToken: string | undefined;
  readonly scope: string | undefined;
}

interface TokenState {
  accessToken: string;
  /** Monotonic time. */
  renewAt: number;
  /** The endpoint may replace the configured refresh token. */
  refreshToken: string | undefined;
  request: Promise<string> | null;
}

const REQUEST_MS = 20_000;
const RENEW_EARLY_MS = 60_000;
/** Assumed if the endpoint does not state a lifetime. */
const DEFAULT_LIFETIME_S = 300;

const GRANT = z.object({
  access_token: z.string().regex(/^[!-~]+$/),
  expires_in: z.coerce.number().positive().catch(DEFAULT_LIFETIME_S),
  refresh_token: z.string().nullish(),
});
const REFUSAL = z.object({ error: z.string(), error_description: z.string().nullish() });

/** The initial response of the XOAUTH2 mechanism. */
export function xoauth2(user: string, token: string): string {
  return Buffer.from(`user=${user}\x01auth=Bearer ${token}\x01\x01`).toString('base64');
}

export class OAuthTokens {
  readonly #clock: Clock;
  /** Keyed by the client's settings, so that tokens survive a reload. */
  readonly #states = new Map<string, TokenState>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Concurrent callers share one request. `ca`: more CAs, in PEM. Errors contain no secret. */
  async get(client: OAuthClient, ca: string | undefined): Promise<string> {
    const state = this.#stateOf(client);
    if (this.#clock.monotonic() < state.renewAt) return state.accessToken;
    state.request ??= this.#renew(client, state, ca).finally(() => {
      state.request = null;
    });
    return state.request;
  }

  /** Forgets a token that a server has refused. */
  discard(client: OAuthClient, token: string): void {
    const state = this.#stateOf(client);
    if (state.accessToken === token) state.renewAt = 0;
  }

  #stateOf(client: OAuthClient): TokenState {
    const key = JSON.stringify(client);
    const { refreshToken } = client;
    const state = this.#states.get(key) ?? {
      accessToken: '',
      renewAt: 0,
      refreshToken,
      request: null,
    };
    this.#states.set(key, state);
    return state;
  }

  async #renew(client: OAuthClient, state: TokenState, ca: string | undefined): Promise<string> {
    const askedAt = this.#clock.monotonic();
    const url = new URL(client.tokenUrl);
    const { status, body: bytes } = await post(url, formOf(client, state.refreshToken), ca);
    const body = parseJson(bytes.toString());
    const { data: grant } = GRANT.safeParse(body);
    if (status !== 200 || grant === undefined) {
      const { data: refusal } = REFUSAL.safeParse(body);
      const what =
        refusal === undefined
          ? 'without an access token'
          : `${refusal.error} ${refusal.error_description ?? ''}`;
      const secrets = [client.clientSecret ?? '', state.refreshToken ?? ''];
      const encoded = secrets.map((secret) => String(new URLSearchParams({ '': secret })).slice(1));
      throw new Error(`${url.host} answered ${status} ${redact(what, [...secrets, ...encoded])}`);
    }
    const lifetimeMs = grant.expires_in * 1_000;
    state.accessToken = grant.access_token;
    state.renewAt = askedAt + Math.max(lifetimeMs - RENEW_EARLY_MS, lifetimeMs / 2);
    if (client.refreshToken && grant.refresh_token) state.refreshToken = grant.refresh_token;
    return grant.access_token;
  }
}

function formOf(client: OAuthClient, refreshToken: string | undefined): string {
  const form = new URLSearchParams({
    grant_type: refreshToken === undefined ? 'client_credentials' : 'refresh_token',
    client_id: client.clientId,
  });
  if (client.clientSecret !== undefined) form.set('client_secret', client.clientSecret);
  if (refreshToken !== undefined) form.set('refresh_token', refreshToken);
  if (client.scope !== undefined) form.set('scope', client.scope);
  return String(form);
}

/** Follows no redirects, which would carry the secrets elsewhere. */
async function post(url: URL, body: string, ca: string | undefined): Promise<HttpReply> {
  try {
    return await httpRequest(url, {
      method: 'POST',
      body,
      headers: { accept: 'application/json', 'content-type': 'application/x-www-form-urlencoded' },
      ca: ca && [...rootCertificates, ca].join('\n'),
      timeoutMs: REQUEST_MS,
    });
  } catch (error) {
    throw new Error(`${url.host}: ${reasonOf(error)}`);
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
