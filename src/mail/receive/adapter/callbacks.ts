// Implements smtp-server's callbacks: finds the session of each call, and passes on its result.

import type { TLSSocket } from 'node:tls';
import type { SMTPServer, SMTPServerOptions, SMTPServerSession } from 'smtp-server';
import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import type { Purpose } from '../../settings/ports.js';
import { SmtpReply } from '../../smtp-reply.js';
import { logInboundTls, tlsDetailsOf } from '../../telemetry/mail-log.js';
import type { InboundSession } from '../inbound-session.js';
import type { ProxiedClient } from '../proxied-session.js';
import type { Reception } from '../reception.js';
import { loggedClient } from '../refusal-log.js';
import { CommandRules } from './command-rules.js';
import { findConnection } from './custom-servers.js';
import { hasLogins, protocolOptions } from './protocol.js';
import { ServerLink } from './server-link.js';

/** Options for smtp-server, with every callback except onSecure. */
export type ServerOptions = SMTPServerOptions &
  Required<
    Pick<
      SMTPServerOptions,
      'onConnect' | 'onAuth' | 'onMailFrom' | 'onRcptTo' | 'onData' | 'onClose'
    >
  >;

interface ServedClient {
  readonly link: ServerLink;
  readonly session: InboundSession;
  /** Known from the start on our own servers. */
  readonly connection: SMTPConnection | undefined;
  /** True once onConnect has admitted the client. */
  isAdmitted: boolean;
}

const NEEDS_TLS = new SmtpReply(538, '5.7.11 Log in after STARTTLS');

export class SmtpCallbacks {
  readonly rules: CommandRules;
  readonly #reception: Reception;
  /** Weak, because a program with its own server may call a callback after onClose. */
  readonly #clients = new WeakMap<SMTPServerSession, ServedClient>();
  /** Connected clients by id, for a program that passes us a copy of smtp-server's session. */
  readonly #connected = new Map<string, ServedClient>();
  /** The onAuth callbacks that accept only the node's own logins. */
  readonly builtInLogins = new WeakSet<ServerOptions['onAuth']>();
  /** The server of a program that uses the library; null until the program passes it to start(). */
  customServer: SMTPServer | null = null;
  /** The mail node of a test cluster wraps the callbacks of its own servers. */
  customize = (options: ServerOptions): ServerOptions => options;

  constructor(reception: Reception) {
    this.#reception = reception;
    this.rules = new CommandRules(reception);
  }

  /** The smtp-server options for a port with this purpose. */
  optionsFor(purpose: Purpose): ServerOptions {
    const { config, tls } = this.#reception.options;
    const connect = this.#connect.bind(this);
    const options: ServerOptions = {
      ...protocolOptions(config, tls, purpose),
      resolver: {
        reverse: (address, done) => {
          const { names } = this.#reception.options;
          void names.nameOf(address).then((name) => done(null, name === '' ? [] : [name]));
        },
      },
      onConnect(this: Partial<SMTPServer> | undefined, state, done) {
        // `this` is the server, unless a program has wrapped the callback.
        const server = this?.options?.disabledCommands ? (this as SMTPServer) : null;
        void connect(state, server).then(callBack(done));
      },
      onAuth: ({ method, username = '', password }, state, done) => {
        // AUTH is not hidden if the connection's server could not be found.
        if (
          this.#clientOf(state).isAdmitted &&
          !state.secure &&
          !this.#reception.options.config.authInsecure
        ) {
          done(NEEDS_TLS);
          return;
        }
        const login = this.sessionOf(state).auth(method, username, password ?? '');
        void login.then((user) => (user instanceof SmtpReply ? done(user) : done(null, { user })));
      },
      onMailFrom: (address, state, done) => {
        void this.sessionOf(state).mail(address).then(callBack(done));
      },
      onRcptTo: (address, state, done) => {
        void this.sessionOf(state).rcpt(address).then(callBack(done));
      },
      onData: (stream, state, done) => {
        const result = this.sessionOf(state).data({
          chunks: stream.iterator({ destroyOnReturn: false }),
          abort: () => stream.destroy(),
        });
        void result.then((text) => (text instanceof SmtpReply ? done(text) : done(null, text)));
      },
      onClose: (state) => {
        this.sessionOf(state).close();
        this.#connected.delete(state.id);
      },
    };
    this.builtInLogins.add(options.onAuth);
    return this.customize(options);
  }

  /** Our own servers call this for each new connection. Other servers' ports count as `relay`. */
  open(connection: SMTPConnection, purpose: Purpose, pipelined: () => Iterable<string>): void {
    this.#add(new ServerLink(connection.session, purpose, pipelined), connection);
    this.#trackById(connection.session);
  }

  /** Marks a new connection as one from helios-proxy. */
  useProxy(state: SMTPServerSession, client: ProxiedClient): void {
    if (!this.#clients.has(state)) this.#add(new ServerLink(state, 'relay', () => []));
    this.#trackById(state).useProxy(client);
  }

  sessionOf(state: SMTPServerSession): InboundSession {
    return this.#clientOf(state).session;
  }

  /** Called after each TLS handshake with a client. */
  noteTls(socket: TLSSocket, state: SMTPServerSession): void {
    const { link, proxied } = this.sessionOf(state);
    // The proxy logs the handshake of a proxied client.
    if (proxied !== null) return;
    logInboundTls(this.#reception.options.log, loggedClient(link), tlsDetailsOf(socket));
  }

  async #connect(state: SMTPServerSession, caller: SMTPServer | null): Promise<SmtpReply | null> {
    const refusal = await this.#trackById(state).connect();
    if (refusal !== null) return refusal;
    const client = this.#clientOf(state);
    client.isAdmitted = true;
    // Without logins, the program's own server has no password to protect.
    if (client.connection === undefined && !hasLogins(this.#reception.options.config)) return null;
    const known = [caller, this.customServer].filter((server) => server !== null);
    const connection = client.connection ?? findConnection(state.id, known);
    if (connection !== null) this.rules.restrict(connection);
    return null;
  }

  #trackById(state: SMTPServerSession): InboundSession {
    const client = this.#clientOf(state);
    if (!client.session.isClosed) this.#connected.set(state.id, client);
    return client.session;
  }

  #clientOf(state: SMTPServerSession): ServedClient {
    const known = this.#clients.get(state) ?? this.#connected.get(state.id);
    if (known === undefined) return this.#add(new ServerLink(state, 'relay', () => []));
    known.link.state = state;
    return known;
  }

  #add(link: ServerLink, connection?: SMTPConnection): ServedClient {
    const client = { link, session: this.#reception.open(link), connection, isAdmitted: false };
    this.#clients.set(link.state, client);
    return client;
  }
}

/** Programs that wrap our callbacks get no argument on success. */
function callBack(done: (error?: Error) => void): (refusal: SmtpReply | null) => void {
  return (refusal) => (refusal === null ? done() : done(refusal));
}
