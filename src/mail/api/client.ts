// The inbound session behind an HTTP connection. It is opened for the key of a request, like an
// SMTP connection with AUTH, and serves the following requests until that key stops being valid.

import querystring from 'node:querystring';
import type { SMTPServerEnvelope } from 'smtp-server';
import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import type { ClientLink } from '../receive/client-link.js';
import { InboundSession } from '../receive/inbound-session.js';
import type { Reception, ReceptionOptions } from '../receive/reception.js';
import { SmtpReply } from '../smtp-reply.js';
import { errorOfReply, SendingError } from './errors.js';
import type { LoginTurns } from './login-turns.js';

/** Where a request comes from, as seen through load balancers and reverse proxies. */
export interface ApiOrigin {
  readonly address: string;
  readonly isSecure: boolean;
}

interface ApiLogin {
  readonly session: InboundSession;
  /** The key and its origin. A reverse proxy sends those of many clients on one connection. */
  readonly identity: string;
  /** A reload may have changed a password in the files. */
  readonly options: ReceptionOptions;
}

const PIPELINED_MAX = 16;
const DISCONNECTED = 'the client has disconnected';

export class ApiClient {
  readonly #reception: Reception;
  readonly #loginTurns: LoginTurns;
  readonly #turns = concurrencyLimit(1);
  #login: ApiLogin | null = null;
  #isClosed = false;

  constructor(reception: Reception, loginTurns: LoginTurns) {
    this.#loginTurns = loginTurns;
    this.#reception = reception;
  }

  /** Runs the requests of the connection one at a time, each with the session for its key. */
  async serve<T>(key: string, origin: ApiOrigin, run: (session: InboundSession) => Promise<T>) {
    if (this.#turns.taskCount >= PIPELINED_MAX) {
      throw new SendingError(429, `expected at most ${PIPELINED_MAX} pipelined requests`);
    }
    return this.#turns(async () => run(await this.#sessionFor(key, origin)));
  }

  close(): void {
    this.#isClosed = true;
    this.#logOut();
  }

  #logOut(): void {
    this.#login?.session.close();
    this.#login = null;
  }

  async #sessionFor(key: string, origin: ApiOrigin): Promise<InboundSession> {
    if (this.#isClosed) throw new SendingError(400, DISCONNECTED);
    const { options } = this.#reception;
    const identity = `${origin.address} ${origin.isSecure} ${key}`;
    const known = this.#login;
    const isCurrent = known?.identity === identity && known.options === options;
    if (isCurrent && known.session.refuseRevoked() === null) return known.session;
    this.#logOut();
    return this.#loginTurns.run(origin.address, () => this.#logIn(key, origin, identity));
  }

  async #logIn(key: string, origin: ApiOrigin, identity: string): Promise<InboundSession> {
    if (this.#isClosed) throw new SendingError(400, DISCONNECTED);
    const { options } = this.#reception;
    const link = newLink(options.intake.entropy.bytes(10).toString('hex'), origin);
    const session = new InboundSession(this.#reception, link);
    this.#login = { session, identity, options };
    const user = (await session.connect()) ?? (await session.auth('BEARER', ...credentialsIn(key)));
    if (user instanceof SmtpReply) {
      this.#logOut();
      throw errorOfReply(user);
    }
    link.user = user;
    return session;
  }
}

/** A key is `name:password`. The name is percent-encoded, since a header carries only ASCII. */
function credentialsIn(key: string): [name: string, password: string] {
  const colon = key.indexOf(':');
  return [querystring.unescape(key.slice(0, colon)), key.slice(colon + 1)];
}

function newLink(id: string, { address, isSecure }: ApiOrigin): ClientLink {
  return {
    id,
    purpose: 'submission',
    address,
    port: 0,
    name: '',
    helo: '',
    protocol: isSecure ? 'HTTPS' : 'HTTP',
    isSecure,
    isBalancers: false,
    user: '',
    envelope: newEnvelope(false),
    transactionNumber: 1,
    pipelinedRecipients: () => [],
  };
}

export function newEnvelope(smtpUtf8: boolean): SMTPServerEnvelope {
  return { mailFrom: false, rcptTo: [], bodyType: '7bit', smtpUtf8, requireTLS: false };
}
