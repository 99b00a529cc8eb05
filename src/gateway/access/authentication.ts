// Who sends a request: the users are those of the Redis protocol. They show a token that a login
// has given them, in a header or a cookie, or their password (Basic), or prove that they know it.
// While the default user has no password, who may connect without one is that user.

import type { Entropy } from '../../platform/entropy.js';
import { HttpError, type HttpRequest } from '../../platform/http.js';
import type { User } from '../../store/machine/acl/users.js';
import type { Login } from '../../store/server/client.js';
import type { Server } from '../../store/server/server.js';
import { hashOf } from '../../store/server/settings/access.js';
import { upToDate } from '../group-calls.js';
import { LoginCodes } from './login-codes.js';
import { isForeign, isLocalName, originsOf } from './origin.js';
import { PasswordProofs } from './password-proofs.js';
import { Throttle } from './throttle.js';
import type { Token, Tokens } from './tokens.js';

export interface ApiCaller extends Login {
  /** What it showed; null for a password or nothing. */
  readonly token: Token | null;
  /** For a caller who has proven a password without showing it: what proves an answer. */
  readonly prove?: (answer: string) => string;
}

export const COOKIE = 'helios_token';
/** Marks a connection as one that has given a password, which a token does not contain. */
const BY_TOKEN = 'token';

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

  /** Throws an HttpError for a client that may not even connect. */
  admit(request: HttpRequest): void {
    const refusal = this.#server.access.refusal(request.connection.remote);
    if (refusal !== null) throw new HttpError(403, refusal.text.replace(/^DENIED /, ''));
  }

  /** Throws an HttpError for a request that a page of another site has caused. */
  refuseForeign(request: HttpRequest): void {
    if (!isForeign(request, originsOf(this.#server))) return;
    throw new HttpError(403, 'cross-site requests are refused');
  }

  /** Rejects with an HttpError if the client does not show who it is. */
  async identify(request: HttpRequest): Promise<ApiCaller> {
    this.refuseForeign(request);
    const header = request.header('authorization');
    const [scheme = '', value = ''] = (header ?? '').trim().split(/ +/, 2);
    if (/^basic$/i.test(scheme)) return this.#byPassword(request, value);
    if (/^bearer$/i.test(scheme)) return this.#byToken(request, value);
    if (/^proof$/i.test(scheme)) return this.#byProof(request, value);
    if (header !== undefined) throw unauthorized('expected "Authorization: Bearer TOKEN" or Basic');
    const cookie = cookieOf(request);
    const found = cookie && (await this.#upToDate(() => this.#callerOf(cookie)));
    return found || this.#byNothing(request, cookie !== null);
  }

  /** Rejects with an HttpError. `password`: as text. */
  async logIn(request: HttpRequest, name: string, password: string): Promise<User> {
    const { access } = this.#server;
    const wrong = 'wrong user name or password, or the user is disabled';
    return this.#attempt(request, name, wrong, () =>
      this.#upToDate(() => access.authenticate(latin1(name), latin1(password))),
    );
  }

  /** The same with a code of `codes`. */
  logInOnce(request: HttpRequest, code: string): Promise<User> {
    const wrong = 'the code was used before, or has expired';
    return this.#attempt(request, '', wrong, async () => this.codes.redeem(code));
  }

  async #attempt<Found>(
    { connection: { remote } }: HttpRequest,
    name: string,
    wrong: string,
    find: () => Promise<Found | null>,
  ): Promise<Found> {
    const wait = this.#throttle.wait(remote, name);
    if (wait > 0) throw tooMany(wait);
    const found = await find();
    if (found === null) {
      this.#throttle.failed(remote, name);
      throw unauthorized(wrong);
    }
    this.#throttle.succeeded(remote, name);
    return found;
  }

  /** The user of a caller who was identified before; null if they would not be let in now. */
  presentUser({ user: { name, number }, token, givenHash }: ApiCaller): User | null {
    if (token !== null) return this.#tokens.userOf(token);
    const { access } = this.#server;
    const user = access.users.find(name);
    return user?.number === number && access.accepts(user, givenHash) ? user : null;
  }

  async #byPassword(request: HttpRequest, value: string): Promise<ApiCaller> {
    const [name, ...password] = Buffer.from(value, 'base64').toString().split(':');
    const given = password.join(':');
    const user = await this.logIn(request, name || 'default', given);
    const isNeeded = !this.#server.access.accepts(user, '');
    return { user, token: null, givenHash: isNeeded ? hashOf(latin1(given)) : '' };
  }

  async #byProof(request: HttpRequest, value: string): Promise<ApiCaller> {
    const [nonce = '', proof = ''] = value.split(':');
    if (!this.proofs.isNew({ nonce, proof })) throw unauthorized('the challenge has expired');
    const { default: user } = this.#server.access.users;
    const proven = await this.#attempt(request, user.name, 'wrong password', () =>
      this.proofs.check(request, { nonce, proof }),
    );
    return { user, token: null, ...proven };
  }

  async #byToken(request: HttpRequest, text: string): Promise<ApiCaller> {
    const { remote } = request.connection;
    const found = await this.#upToDate(() => this.#callerOf(text));
    if (found !== null) return found;
    const wait = this.#throttle.wait(remote, '');
    if (wait > 0) throw tooMany(wait);
    this.#throttle.failed(remote, '');
    throw unauthorized('the token is invalid or has expired; log in again');
  }

  #callerOf(text: string): ApiCaller | null {
    const found = this.#tokens.check(text);
    if (found === null) return null;
    const isNeeded = !this.#server.access.accepts(found.user, '');
    return { ...found, givenHash: isNeeded ? BY_TOKEN : '' };
  }

  #byNothing(request: HttpRequest, hadCookie: boolean): ApiCaller {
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

  /** The user may have been made or changed at another member a moment ago. */
  async #upToDate<T>(find: () => T | null): Promise<T | null> {
    const found = find();
    if (found !== null || this.#server.group.canReadNow) return found;
    await upToDate(this.#server.group).catch(() => {});
    return find();
  }
}

function latin1(text: string): string {
  return Buffer.from(text).latin1Slice();
}

function cookieOf(request: HttpRequest): string | null {
  const all = request.header('cookie')?.split(/; */) ?? [];
  const found = all.find((each) => each.startsWith(`${COOKIE}=`));
  return found === undefined ? null : found.slice(COOKIE.length + 1);
}

function unauthorized(message: string): HttpError {
  // Not Basic: browsers would ask for a password in a window of their own.
  return new HttpError(401, message, { 'www-authenticate': 'Bearer' });
}

function tooMany(waitMs: number): HttpError {
  const seconds = String(Math.ceil(waitMs / 1000));
  return new HttpError(429, `too many failed logins; try again in ${seconds} s`, {
    'retry-after': seconds,
  });
}
