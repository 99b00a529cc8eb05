// Implements smtp-server's callbacks: finds the session of each call, and passes on its result.

import type { TLSSocket } from 'node:tls';
import type { SMTPServerOptions, SMTPServerSession } from 'smtp-server';
import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import type { Purpose } from '../../settings/ports.js';
import { SmtpReply } from '../../smtp-reply.js';
import { logInboundTls, tlsDetailsOf } from '../../telemetry/mail-log.js';
import { InboundSession } from '../inbound-session.js';
import type { Reception } from '../reception.js';
import { loggedClient } from '../refusal-log.js';
import { CommandRules } from './command-rules.js';
import { protocolOptions } from './protocol.js';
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
}

export class SmtpCallbacks {
  readonly #rules: CommandRules;
  readonly #reception: Reception;
  /** Weak, because a program may call a callback after onClose. */
  readonly #clients = new WeakMap<SMTPServerSession, ServedClient>();
  /** Connected clients by id, for a program that passes us a copy of smtp-server's session. */
  readonly #connected = new Map<string, ServedClient>();
  /** The onAuth callbacks that accept only the node's own logins. */
  readonly builtInLogins = new WeakSet<ServerOptions['onAuth']>();
  /** The mail node of a test cluster wraps the callbacks of its own servers. */
  customize = (options: ServerOptions): ServerOptions => options;

  constructor(reception: Reception) {
    this.#reception = reception;
    this.#rules = new CommandRules(reception);
  }

  /** The smtp-server options for a port with this purpose. */
  optionsFor(purpose: Purpose): ServerOptions {
    const { config, tls } = this.#reception.options;
    const options: ServerOptions = {
      ...protocolOptions(config, tls, purpose),
      resolver: {
        reverse: (address, done) => {
          const { names } = this.#reception.options;
          void names.nameOf(address).then((name) => done(null, name === '' ? [] : [name]));
        },
      },
      onConnect: (state, done) => {
        void this.sessionOf(state).connect().then(callBack(done));
      },
      onAuth: ({ method, username = '', password }, state, done) => {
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

  /** A server calls this for each new connection, before its greeting. */
  open(connection: SMTPConnection, purpose: Purpose, pipelined: () => Iterable<string>): void {
    const { session: state } = connection;
    this.#connected.set(state.id, this.#add(new ServerLink(state, purpose, pipelined)));
    this.#rules.restrict(connection);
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

  #clientOf(state: SMTPServerSession): ServedClient {
    const known = this.#clients.get(state) ?? this.#connected.get(state.id);
    if (known === undefined) return this.#add(new ServerLink(state, 'relay', () => []));
    known.link.state = state;
    return known;
  }

  #add(link: ServerLink): ServedClient {
    const client = { link, session: new InboundSession(this.#reception, link) };
    this.#clients.set(link.state, client);
    return client;
  }
}

/** Programs that wrap our callbacks get no argument on success. */
function callBack(done: (error?: Error) => void): (refusal: SmtpReply | null) => void {
  return (refusal) => (refusal === null ? done() : done(refusal));
}
