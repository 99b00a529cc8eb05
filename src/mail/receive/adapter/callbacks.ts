// Implements smtp-server's callbacks: finds the session of each call, and passes on its result.

import type { TLSSocket } from 'node:tls';
import type { SMTPServer, SMTPServerOptions, SMTPServerSession } from 'smtp-server';
import type { Purpose } from '../../settings/ports.js';
import { SmtpReply } from '../../smtp-reply.js';
import { logInboundTls, tlsDetailsOf } from '../../telemetry/mail-log.js';
import type { InboundSession } from '../inbound-session.js';
import type { ProxiedClient } from '../proxied-session.js';
import type { Reception } from '../reception.js';
import { loggedClient } from '../refusal-log.js';
import { findCustomSession } from './custom-servers.js';
import { hasCertificate, hidesAuth, hideUnusableAuth, protocolOptions } from './protocol.js';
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
  readonly #reception: Reception;
  /** Weak, because a program with its own server may call a callback after onClose. */
  readonly #clients = new WeakMap<SMTPServerSession, ServedClient>();
  /** Connected clients by id, for a program that passes us a copy of smtp-server's session. */
  readonly #connected = new Map<string, ServedClient>();
  /** The server of a program that uses the library; null until the program passes it to start(). */
  customServer: SMTPServer | null = null;
  /** The mail node of a test cluster wraps the callbacks of its own servers. */
  customize = (options: ServerOptions): ServerOptions => options;

  constructor(reception: Reception) {
    this.#reception = reception;
  }

  /** The smtp-server options for a port with this purpose. */
  optionsFor(purpose: Purpose): ServerOptions {
    const { config, tls } = this.#reception.options;
    const connect = this.#connect.bind(this);
    return this.customize({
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
    });
  }

  /** Our own servers call this for each new connection. Other servers' ports count as `relay`. */
  open(state: SMTPServerSession, purpose: Purpose, pipelined: () => Iterable<string>): void {
    this.#add(new ServerLink(state, purpose, pipelined));
  }

  /** Marks a new connection as one from helios-proxy. */
  useProxy(state: SMTPServerSession, client: ProxiedClient): void {
    if (!this.#clients.has(state)) this.open(state, 'relay', () => []);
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

  /** Offers STARTTLS on a server with a certificate whose own onConnect has not called ours. */
  noteGreeting(id: string): void {
    const { options } = this.#reception;
    if (this.#connected.has(id) || options.tls !== null || !hidesAuth(options.config)) return;
    const found = findCustomSession(id);
    if (found === null || !hasCertificate(found.server)) return;
    const { server, session } = found;
    // The program has decided by itself what this session may do.
    if (server.options.allowInsecureAuth || 'disabledCommands' in session) return;
    hideUnusableAuth(options, server, session, () => true);
  }

  async #connect(state: SMTPServerSession, caller: SMTPServer | null): Promise<SmtpReply | null> {
    const reception = this.#reception;
    const session = this.#trackById(state);
    const refusal = await session.connect();
    if (refusal !== null || session.proxied?.client.isCheck) return refusal;
    if (!hidesAuth(reception.options.config)) return null;
    const found = findCustomSession(state.id);
    const server = found?.server ?? caller ?? this.customServer;
    // Without the server's list of disabled commands, a session's list might enable one of them.
    if (server === null) return null;
    const hasLogins = (): boolean =>
      reception.hasCustomServer || !reception.options.lists.logins.isEmpty;
    hideUnusableAuth(reception.options, server, found?.session ?? state, hasLogins);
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

  #add(link: ServerLink): ServedClient {
    const client = { link, session: this.#reception.open(link) };
    this.#clients.set(link.state, client);
    return client;
  }
}

/** Programs that wrap our callbacks get no argument on success. */
function callBack(done: (error?: Error) => void): (refusal: SmtpReply | null) => void {
  return (refusal) => (refusal === null ? done() : done(refusal));
}
