// Logins at next hops, by host or by sender: passwords in the format of Postfix's
// smtp_sasl_password_maps, and OAuth 2 clients. No error message quotes an entry.

import { linesOf } from '../../../base/text/text-encoding.js';
import { type Endpoint, isLoopback } from '../../../config/endpoint.js';
import { type Kind, kind, list, text as textKind } from '../../../config/kinds.js';
import { InvalidValue } from '../../../config/problem.js';
import { parseFields } from './item-fields.js';
import { isSocketPath, type NextHopName, nextHopName, parseNextHop } from './next-hop-name.js';
import { type OAuthClient, xoauth2 } from './oauth.js';
import { redact } from './redaction.js';
import { findSender, parseSenderKey } from './sender-table.js';

interface Credentials {
  readonly user: string;
  /** Empty with OAuth. */
  readonly password: string;
  readonly oauth?: OAuthClient;
}

export interface SmarthostLogin extends Credentials {
  /** Whether the login may be sent only over TLS, to a server with a valid certificate. */
  readonly tls: 'required' | 'none';
}

export interface NextHopLogin extends Credentials {
  /** The sender (address, `@domain` or `<>`) or next hop that this login applies to. */
  readonly key: string | NextHopName;
}

const passwordLogin = kind<NextHopLogin>(
  'host user:password',
  'a next hop or a sender, and its login, as smtp.isp.example:587 user:password',
  (text) => {
    const [, name = '', user = '', password = ''] = /^(\S+)\s+([^\s:][^:]*):(.+)$/.exec(text) ?? [];
    if (user === '') return new InvalidValue('has no user:password after its first word');
    const key = parseSenderKey(name) ?? parseNextHop(name);
    if (key instanceof InvalidValue)
      return new InvalidValue('does not begin with a next hop or a sender');
    return { key, user, password };
  },
  {
    itemKeys: ['host', 'user', 'password'],
    joinItem: ([host, user, password]) => `${host} ${user}:${password}`,
  },
);

const singleWord = textKind('text', 'a single word', /^\S+$/);
const OAUTH_FIELDS = {
  host: nextHopName,
  sender: kind(
    'sender',
    'an address or @domain',
    (text) => parseSenderKey(text) ?? new InvalidValue(''),
  ),
  user: singleWord,
  token_url: kind('url', 'an https URL (http only on this machine)', (text) =>
    isTokenUrl(text) ? text : new InvalidValue(''),
  ),
  client_id: singleWord,
  client_secret: singleWord,
  refresh_token: singleWord,
  scope: textKind('text', 'a list of scopes'),
};

function isTokenUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname } = new URL(text);
  return (
    protocol === 'https:' || (protocol === 'http:' && isLoopback(hostname.replace(/^\[|\]$/g, '')))
  );
}

const oauthLogin = kind<NextHopLogin>(
  'oauth',
  'host or sender, user, token_url, client_id, and client_secret or refresh_token',
  (text) => {
    const fields = parseFields(text, OAUTH_FIELDS);
    if (fields instanceof InvalidValue) return fields;
    const { host, sender, user, scope, token_url: tokenUrl, client_id: clientId } = fields;
    const { client_secret: clientSecret, refresh_token: refreshToken } = fields;
    const key = sender ?? host;
    if (key === undefined) return new InvalidValue('has neither host nor sender');
    if (sender !== undefined && host !== undefined)
      return new InvalidValue('has both host and sender');
    if (user === undefined) return new InvalidValue('has no user');
    if (tokenUrl === undefined) return new InvalidValue('has no token_url');
    if (clientId === undefined) return new InvalidValue('has no client_id');
    if (!clientSecret && !refreshToken)
      return new InvalidValue('has no client_secret or refresh_token');
    const oauth = { tokenUrl, clientId, clientSecret, refreshToken, scope };
    return { key, user, password: '', oauth };
  },
  { optionalKeys: Object.keys(OAUTH_FIELDS) },
);

export const logins = loginTableKind(passwordLogin);
export const oauthLogins = loginTableKind(oauthLogin);

/** As in Postfix tables: one entry per line, indented lines continue it, and # starts a comment. */
function loginTableKind(entry: Kind<NextHopLogin>): Kind<readonly NextHopLogin[]> {
  const parse = (text: string): NextHopLogin[] | InvalidValue => {
    const entries: { readonly number: number; text: string }[] = [];
    for (const [at, line] of linesOf(text).entries()) {
      if (/^\s*(?:#|$)/.test(line)) continue;
      const last = entries.at(-1);
      if (last !== undefined && /^\s/.test(line)) last.text += line;
      else entries.push({ number: at + 1, text: line });
    }
    const found: NextHopLogin[] = [];
    for (const { number, text: line } of entries) {
      const login = entry.parse(line.trim());
      if (login instanceof InvalidValue)
        return new InvalidValue(`line ${number} of the value: ${login.what}`);
      found.push(login);
    }
    return found;
  };
  return { ...list(entry, false), parse };
}

export class LoginTable {
  readonly #bySender = new Map<string, Credentials>();
  readonly #byHost = new Map<string, Credentials>();

  /** The first entry for a key takes precedence. */
  constructor(entries: readonly NextHopLogin[]) {
    for (const { key, ...credentials } of [...entries].reverse()) {
      if (typeof key === 'string') this.#bySender.set(key, credentials);
      else this.#byHost.set(hostKey(key.host, key.port), credentials);
    }
  }

  ofSender(sender: string, { host }: Endpoint): SmarthostLogin | null {
    return loginForHost(host, findSender(this.#bySender, sender));
  }

  /** An entry with the port takes precedence over an entry without a port. */
  ofHost({ host, port }: Endpoint): SmarthostLogin | null {
    const table = this.#byHost;
    return loginForHost(host, table.get(hostKey(host, port)) ?? table.get(hostKey(host, null)));
  }
}

function hostKey(host: string, port: number | null): string {
  return `${host.toLowerCase()} ${port}`;
}

export function loginForHost(
  host: string,
  credentials: Credentials | undefined,
): SmarthostLogin | null {
  if (credentials === undefined) return null;
  return { ...credentials, tls: isLoopback(host) || isSocketPath(host) ? 'none' : 'required' };
}

/** Some servers echo the AUTH command in their reply. `secret` is a password or an access token. */
export function withoutSecret(reply: string, user: string, secret: string): string {
  const base64 = (part: string): string => Buffer.from(part).toString('base64');
  const plain = base64(`\0${user}\0${secret}`);
  return redact(reply, [plain, xoauth2(user, secret), base64(secret), secret]);
}
