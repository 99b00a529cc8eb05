// Authenticates requests as ACL users: by token (header or cookie), Basic credentials or password
// proof. If the default user has no password, anonymous requests run as that user.

import { isLocalName } from '../../base/addresses/host-port.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import { HttpError, type HttpRequest } from '../../platform/http/http.js';
import type { User } from '../../store/machine/acl/users.js';
import type { Login } from '../../store/server/client.js';
import { utf8Bytes } from '../../store/server/inspect/byte-text.js';
import type { Server } from '../../store/server/server.js';
import { hashOf } from '../../store/server/settings/access.js';
import { upToDate } from '../group-calls.js';
import { LoginCodes } from './login-codes.js';
import { isCrossSite } from './origin.js';
import { PasswordProofs } from './password-proofs.js';
import { Throttle } from './throttle.js';
import type { Token, Tokens } from './tokens.js';

export interface ApiCaller extends Login {
  /** Null unless the caller authenticated with a token. */
  readonly token: Token | null;
  /** The token's text. Set only if the caller authenticated with the cookie. */
  readonly cookie?: string;
  /** Signs a response. Set only if the caller authenticated with a password proof. */
  readonly prove?: (answer: string) => string;
}

export const TOKEN_COOKIE = 'helios_token';
/** Stands in for the password hash, which a token does not contain. */
const TOKEN_PLACEHOLDER_HASH = 'token';

export class Authentication {
  readonly #server: Server;
  readonly #tokens: Tokens;
  readonly #throttle: Throttle;

  readonly codes: LoginCodes;
  readonly proofs: PasswordProofs;

  constructor(server: Server, tokens: Tokens, entropy: Entropy) {
    this.codes = new LoginCodes(server.access, server.clock, entropy);
    this.proofs = new PasswordProofs(server, entropy);
    this.#server = server;
    this.#tokens = tokens;
    this.#throttle = new Throttle(server.clock);
  }

  /** Throws an HttpError if the client's address may not connect. */
  admit(request: HttpRequest): void {
    const refusal = this.#server.access.refusal(request.connection.remote);
    if (refusal !== null) throw new HttpError(403, refusal.text.replace(/^DENIED /, ''));
  }

  /** Throws an HttpError for a cross-site request. */
  refuseCrossSite(request: HttpRequest): void {
    if (!isCrossSite(request, this.#server)) return;
    throw new HttpError(403, 'cross-site requests are refused');
  }

  /** Rejects with an HttpError if the request has no valid credentials. */
  async identify(request: HttpRequest): Promise<ApiCaller> {
    this.refuseCrossSite(request);
    const header = request.header('authorization');
    if (header !== undefined) return this.#identifyByHeader(request, header);
    const cookie = cookieOf(request);
    const found = cookie && (await this.#findWithRetry(() => this.#callerForToken(cookie)));
    return found ? { ...found, cookie } : this.#identifyAnonymous(request, cookie !== null);
  }

  /** Rejects with an HttpError if the credentials are wrong or the client is throttled. */
  async logIn(request: HttpRequest, name: string, password: string): Promise<User> {
    const { access } = this.#server;
    const failureMessage = 'wrong user name or password, or the user is disabled';
    return this.#throttledLogin(request, name, failureMessage, () =>
      this.#findWithRetry(() => access.authenticate(utf8Bytes(name), utf8Bytes(password))),
    );
  }

  /** Logs in with a one-time code. */
  logInWithCode(request: HttpRequest, code: string): Promise<User> {
    const failureMessage = 'the code has expired or was already used';
    return this.#throttledLogin(request, '', failureMessage, async () => this.codes.redeem(code));
  }

  async #throttledLogin<Found>(
    { connection: { remote } }: HttpRequest,
    name: string,
    failureMessage: string,
    find: () => Promise<Found | null>,
  ): Promise<Found> {
    const wait = this.#throttle.wait(remote, name);
    if (wait > 0) throw throttledError(wait);
    const found = await find();
    if (found === null) {
      this.#throttle.failed(remote, name);
      throw unauthorized(failureMessage);
    }
    this.#throttle.succeeded(remote, name);
    return found;
  }

  /** Revalidates an authenticated caller. Returns null if the credentials are no longer valid. */
  currentUser({ user: { name, number }, token, givenHash }: ApiCaller): User | null {
    if (token !== null) return this.#tokens.userOf(token);
    const { access } = this.#server;
    const user = access.users.find(name);
    return user?.number === number && access.accepts(user, givenHash) ? user : null;
  }

  #identifyByHeader(request: HttpRequest, header: string): Promise<ApiCaller> {
    const [scheme = '', value = ''] = header.trim().split(/ +/, 2);
    if (/^basic$/i.test(scheme)) return this.#identifyByPassword(request, value);
    if (/^bearer$/i.test(scheme)) return this.#identifyByToken(request, value);
    if (/^proof$/i.test(scheme)) return this.#identifyByProof(request, value);
    throw unauthorized('expected "Authorization: Bearer TOKEN" or Basic');
  }

  async #identifyByPassword(request: HttpRequest, value: string): Promise<ApiCaller> {
    const [name, ...password] = Buffer.from(value, 'base64').toString().split(':');
    const given = password.join(':');
    const user = await this.logIn(request, name || 'default', given);
    const needsPassword = !this.#server.access.accepts(user, '');
    return { user, token: null, givenHash: needsPassword ? hashOf(utf8Bytes(given)) : '' };
  }

  async #identifyByProof(request: HttpRequest, value: string): Promise<ApiCaller> {
    const [nonce = '', proof = ''] = value.split(':');
    if (!this.proofs.isNew({ nonce, proof })) throw unauthorized('the challenge has expired');
    const { default: user } = this.#server.access.users;
    const proven = await this.#throttledLogin(request, user.name, 'wrong password', () =>
      this.proofs.check(request, { nonce, proof }),
    );
    return { user, token: null, ...proven };
  }

  async #identifyByToken(request: HttpRequest, text: string): Promise<ApiCaller> {
    const { remote } = request.connection;
    const found = await this.#findWithRetry(() => this.#callerForToken(text));
    if (found !== null) return found;
    const wait = this.#throttle.wait(remote, '');
    if (wait > 0) throw throttledError(wait);
    this.#throttle.failed(remote, '');
    throw unauthorized('the token is invalid or has expired; log in again');
  }

  #callerForToken(text: string): ApiCaller | null {
    const found = this.#tokens.check(text);
    if (found === null) return null;
    const needsPassword = !this.#server.access.accepts(found.user, '');
    return { ...found, givenHash: needsPassword ? TOKEN_PLACEHOLDER_HASH : '' };
  }

  #identifyAnonymous(request: HttpRequest, hadCookie: boolean): ApiCaller {
    const { access, settings } = this.#server;
    if (!access.isOpen) {
      throw unauthorized(
        hadCookie ? 'the session has expired or was revoked; log in again' : 'a login is needed',
      );
    }
    const { advertiseAddr, raftAdvertiseAddr, gatewayListen } = settings.values;
    const names = [advertiseAddr.host, raftAdvertiseAddr.host, gatewayListen?.host ?? ''];
    const host = request.header('host') ?? '';
    if (!isLocalName(host, names)) {
      throw new HttpError(
        403,
        `without a password, this node does not answer to the name ${host}; use its IP address, or ` +
          'set a password',
      );
    }
    return { user: access.users.default, token: null, givenHash: '' };
  }

  /** Retries a failed lookup after a read barrier, in case the user was just changed elsewhere. */
  async #findWithRetry<T>(find: () => T | null): Promise<T | null> {
    const found = find();
    if (found !== null || this.#server.group.canReadNow) return found;
    await upToDate(this.#server.group).catch(() => {});
    return find();
  }
}

function cookieOf(request: HttpRequest): string | null {
  const all = request.header('cookie')?.split(/; */) ?? [];
  const found = all.find((each) => each.startsWith(`${TOKEN_COOKIE}=`));
  return found === undefined ? null : found.slice(TOKEN_COOKIE.length + 1);
}

function unauthorized(message: string): HttpError {
  // A Basic challenge would make browsers open their own password dialog.
  return new HttpError(401, message, { 'www-authenticate': 'Bearer' });
}

function throttledError(waitMs: number): HttpError {
  const seconds = String(Math.ceil(waitMs / 1000));
  return new HttpError(429, `too many failed logins; try again in ${seconds} s`, {
    'retry-after': seconds,
  });
}
