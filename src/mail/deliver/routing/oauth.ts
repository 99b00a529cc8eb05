// OAuth 2 access tokens for XOAUTH2 logins, by the client credentials grant or the refresh token
// grant (RFC 6749, 4.4 and 6). Access tokens live only in this node's memory.

import { rootCertificates } from 'node:tls';
import { z } from 'zod';
import { reasonOf } from '../../../base/errors.js';
import { parseJson } from '../../../base/text/json.js';
import { type HttpReply, httpRequest } from '../../../platform/http/http-client.js';
import type { Clock } from '../../../platform/time/clock.js';
import { redact } from './redaction.js';
import type { RefreshTokenStore } from './refresh-tokens.js';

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
  /** When to request a new access token, in monotonic ms. */
  renewAt: number;
  /** The endpoint may replace the configured refresh token. */
  refreshToken: string | undefined;
  /** Storing `refreshToken` failed, so the store has an older token. */
  isUnsaved: boolean;
  request: Promise<string> | null;
}

/** The endpoint rejected the grant, as opposed to being unavailable. */
class GrantRefusedError extends Error {
  override readonly name = 'GrantRefusedError';
}

const REQUEST_TIMEOUT_MS = 20_000;
const RENEW_EARLY_MS = 60_000;
/** Assumed if the endpoint does not state a lifetime. */
const DEFAULT_LIFETIME_S = 300;

const TOKEN_RESPONSE = z.object({
  access_token: z.string().regex(/^[!-~]+$/),
  expires_in: z.coerce.number().positive().catch(DEFAULT_LIFETIME_S),
  refresh_token: z.string().nullish(),
});
type Grant = z.infer<typeof TOKEN_RESPONSE>;
const ERROR_RESPONSE = z.object({ error: z.string(), error_description: z.string().nullish() });

/** The initial response of the XOAUTH2 mechanism. */
export function xoauth2(user: string, token: string): string {
  return Buffer.from(`user=${user}\x01auth=Bearer ${token}\x01\x01`).toString('base64');
}

export class OAuthTokens {
  readonly #clock: Clock;
  readonly #tokenStore: RefreshTokenStore;
  /** Keyed by the client's settings, so that tokens survive a reload. */
  readonly #tokenStates = new Map<string, TokenState>();

  constructor(clock: Clock, shared: RefreshTokenStore) {
    this.#tokenStore = shared;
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
    const state = this.#tokenStates.get(key) ?? {
      accessToken: '',
      renewAt: 0,
      refreshToken,
      isUnsaved: false,
      request: null,
    };
    this.#tokenStates.set(key, state);
    return state;
  }

  async #renew(client: OAuthClient, state: TokenState, ca: string | undefined): Promise<string> {
    const askedAt = this.#clock.monotonic();
    const grant =
      client.refreshToken === undefined
        ? await requestGrant(client, undefined, ca)
        : await this.#redeemRefreshToken(client, client.refreshToken, state, ca);
    const lifetimeMs = grant.expires_in * 1_000;
    state.accessToken = grant.access_token;
    state.renewAt = askedAt + Math.max(lifetimeMs - RENEW_EARLY_MS, lifetimeMs / 2);
    return grant.access_token;
  }

  /** Tries the known refresh tokens, newest first, and shares the result. */
  async #redeemRefreshToken(
    client: OAuthClient,
    configured: string,
    state: TokenState,
    ca: string | undefined,
  ): Promise<Grant> {
    const own = state.refreshToken ?? configured;
    const stored = (await this.#tokenStore.read(configured)) ?? configured;
    const isOwnNewer = state.isUnsaved || stored === configured;
    let refusal: unknown;
    for (const token of new Set([isOwnNewer ? own : stored, stored, own, configured])) {
      try {
        const grant = await requestGrant(client, token, ca);
        const current = grant.refresh_token || token;
        state.refreshToken = current;
        state.isUnsaved =
          current !== stored && !(await this.#tokenStore.write(configured, current));
        return grant;
      } catch (error) {
        if (!(error instanceof GrantRefusedError)) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }
}

async function requestGrant(
  client: OAuthClient,
  refreshToken: string | undefined,
  ca: string | undefined,
): Promise<Grant> {
  const url = new URL(client.tokenUrl);
  const { status, body: bytes } = await postForm(url, grantForm(client, refreshToken), ca);
  const body = parseJson(bytes.toString());
  const { data: grant } = TOKEN_RESPONSE.safeParse(body);
  if (status === 200 && grant !== undefined) return grant;
  const { data: refusal } = ERROR_RESPONSE.safeParse(body);
  const what =
    refusal === undefined
      ? 'without an access token'
      : `${refusal.error} ${refusal.error_description ?? ''}`;
  const secrets = [client.clientSecret ?? '', refreshToken ?? ''];
  const encoded = secrets.map((secret) => String(new URLSearchParams({ '': secret })).slice(1));
  const reason = `${url.host} answered ${status} ${redact(what, [...secrets, ...encoded])}`;
  throw status >= 500 || status === 429 ? new Error(reason) : new GrantRefusedError(reason);
}

function grantForm(client: OAuthClient, refreshToken: string | undefined): string {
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
async function postForm(url: URL, body: string, ca: string | undefined): Promise<HttpReply> {
  try {
    return await httpRequest(url, {
      method: 'POST',
      body,
      headers: { accept: 'application/json', 'content-type': 'application/x-www-form-urlencoded' },
      ca: ca && [...rootCertificates, ca].join('\n'),
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
  } catch (error) {
    throw new Error(`${url.host}: ${reasonOf(error)}`);
  }
}
