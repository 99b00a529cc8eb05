// A node's SMTP listeners: either its own servers, or the server of a library user.

import { TLSSocket } from 'node:tls';
import type { SMTPServer, SMTPServerOptions } from 'smtp-server';
import type { SMTPConnection } from 'smtp-server/lib/smtp-connection.js';
import { OperationalError } from '../../../base/errors.js';
import type { Logger } from '../../../observe/logger.js';
import { limitClients } from '../../../platform/network/descriptors.js';
import {
  LISTEN_BACKLOG,
  listenOrExplain,
  withIpv4Fallback,
} from '../../../platform/network/listen.js';
import type { Clock } from '../../../platform/time/clock.js';
import { settledWithin } from '../../../platform/time/deadline.js';
import { DISPLACING } from '../../limits/connection-shares.js';
import { isSubmission, type MailPort, overloadReply, type Purpose } from '../../settings/ports.js';
import type { MailConfig } from '../../settings/settings.js';
import { LogLimiter } from '../../telemetry/log-limiter.js';
import { STOPPING_REPLY } from '../inbound-session.js';
import type { ProxiedClient } from '../proxied-session.js';
import type { Reception } from '../reception.js';
import { acceptProxyHeaders } from './balanced-sockets.js';
import type { SmtpCallbacks } from './callbacks.js';
import { type HandshakeFailure, isTlsError, logFailedHandshake } from './handshake-log.js';
import { MailServer } from './mail-server.js';
import { OpenConnections, type SharingRules } from './open-connections.js';
import { sharePendingHandshakes } from './pending-handshakes.js';
import { ProgramChecks } from './program-checks.js';
import { type CustomServerOptions, customServerOptions } from './program-options.js';
import { announceTrust, nameLogins } from './proxy-link.js';
import { removeSampleKey } from './sample-key.js';

export interface ListenerOptions {
  readonly config: Pick<MailConfig, 'smtpHost' | 'smtpPort' | 'smtpPorts'>;
  readonly reception: Reception;
  readonly callbacks: SmtpCallbacks;
  readonly clock: Clock;
  readonly log: Logger;
}

interface ServerPort extends MailPort {
  readonly server: SMTPServer;
  /** The bound address; the port is 0 until then. */
  opened: Address;
}

interface Address {
  readonly host: string;
  readonly port: number;
}

const DRAIN_POLL_MS = 25;
const CLOSE_GRACE_MS = 500;
const DISPLACED_LOG_RATE = { max: 1, windowMs: 60_000 };
const LISTEN_SYSCALLS: readonly unknown[] = ['listen', 'bind', 'getaddrinfo'];

export class SmtpListener {
  readonly #options: ListenerOptions;
  readonly #logLimiter = new LogLimiter();
  readonly #sharingRules: SharingRules = {
    isTrusted: (address) => this.#options.reception.options.admission.isTrusted(address),
    onDisplaced: (client) => {
      const { clock, log } = this.#options;
      if (this.#logLimiter.take('displaced', DISPLACED_LOG_RATE, clock.monotonic()) === 0)
        log.warn(DISPLACING, { client });
    },
  };
  #connections = new OpenConnections(this.#sharingRules);
  #ports: readonly ServerPort[] = [];
  #proxyServers: Readonly<Record<'relay' | 'submission', SMTPServer>> | null = null;
  readonly #customServers = new WeakMap<SMTPServer, OpenConnections>();

  constructor(options: ListenerOptions) {
    this.#options = options;
  }

  makeServers(): void {
    const { smtpHost: host, smtpPort, smtpPorts } = this.#options.config;
    const usual: MailPort = { port: smtpPort, purpose: 'relay' };
    this.#ports = (smtpPorts.length > 0 ? smtpPorts : [usual]).map((one) => ({
      ...one,
      server: this.#createServer(one.purpose),
      opened: { host, port: 0 },
    }));
    this.#proxyServers = {
      relay: this.#createServer('relay'),
      submission: this.#createServer('submission'),
    };
  }

  /** Builds a server for a program, which may pass it to takeServer() or listen by itself. */
  createCustomServer(program: CustomServerOptions): SMTPServer {
    const { callbacks, reception } = this.#options;
    const ours = callbacks.optionsFor('relay');
    const options = customServerOptions(program, ours, reception.options.config);
    reception.hasCustomServer = true;
    const connections = new OpenConnections(this.#sharingRules);
    const server = this.#createServer(
      'relay',
      options,
      connections,
      (created) => new ProgramChecks({ server: created, program, ours, callbacks, reception }),
    );
    removeSampleKey(server);
    this.#customServers.set(server, connections);
    return server;
  }

  /** Adopts a server from createCustomServer(). If it is already listening, it keeps its port. */
  takeServer(server: SMTPServer): void {
    const connections = this.#customServers.get(server);
    if (connections === undefined) {
      const text = 'start() takes a server from createServer() of the same SharedMail';
      throw new OperationalError('E_CONFIG', text);
    }
    const { smtpHost, smtpPort: port } = this.#options.config;
    const opened = boundAddress(server) ?? { host: smtpHost, port: 0 };
    this.#connections = connections;
    this.#ports = [{ port, purpose: 'relay', server, opened }];
    this.#proxyServers = { relay: server, submission: server };
  }

  /** The relay port, or else the first port; 0 until bound. Without servers, smtp.port. */
  get port(): number {
    const relay = this.#ports.find(({ purpose }) => purpose === 'relay');
    return (relay ?? this.#ports[0])?.opened.port ?? this.#options.config.smtpPort;
  }

  /** The submission ports, by purpose. */
  get userPorts(): Readonly<Record<string, number>> {
    const ports = this.#ports.filter(({ purpose }) => isSubmission(purpose));
    return Object.fromEntries(ports.map(({ purpose, opened }) => [purpose, opened.port]));
  }

  /** The number of open connections. */
  get active(): number {
    return this.#connections.size;
  }

  /** Rejects with E_LISTEN. After stop(), it binds the same ports again. */
  async listen(): Promise<void> {
    try {
      for (const one of this.#ports) {
        if (one.server.server.listening) {
          // A program's own call of listen() may have completed only after takeServer().
          one.opened = boundAddress(one.server) ?? one.opened;
          continue;
        }
        const { host, port: last } = one.opened;
        const port = await listenOrExplain(withIpv4Fallback(host, last || one.port), 'SMTP', (at) =>
          bindServer(one.server, at),
        );
        one.opened = { host, port };
      }
    } catch (error) {
      for (const { server } of this.#ports) server.server.close();
      throw error;
    }
    this.#options.reception.draining = false;
  }

  /** Serves the client of a proxy. The proxy waits for the greeting. */
  serveProxied(socket: TLSSocket, client: ProxiedClient): void {
    const { callbacks } = this.#options;
    if (this.#proxyServers === null) {
      socket.destroy();
      return;
    }
    const { relay, submission } = this.#proxyServers;
    const server = isSubmission(client.purpose) ? submission : relay;
    // An earlier connection of the same session may still be open, so the id includes a counter.
    const id = `${client.session}.${client.connection}`;
    if (client.user !== '') this.#connections.expectLogin(socket);
    server.connect(socket, { id, remoteAddress: client.address, remotePort: client.port });
    // A full server has already refused and removed the connection.
    for (const connection of server.connections) {
      if (connection._socket !== socket) continue;
      connection.secure = client.tls;
      connection.session.secure = client.tls;
      callbacks.sessionOf(connection.session).useProxy(client);
      nameLogins(connection, () => callbacks.sessionOf(connection.session).namedLogin);
      if (this.#sharingRules.isTrusted(client.address)) announceTrust(connection);
    }
  }

  /** Applies reloaded options and certificates without disconnecting clients. */
  renew(): void {
    const { callbacks } = this.#options;
    for (const { server, purpose } of this.#ports) {
      server.updateSecureContext(callbacks.optionsFor(purpose));
    }
    this.#proxyServers?.relay.updateSecureContext(callbacks.optionsFor('relay'));
    this.#proxyServers?.submission.updateSecureContext(callbacks.optionsFor('submission'));
  }

  #createServer(
    purpose: Purpose,
    options: SMTPServerOptions = this.#options.callbacks.optionsFor(purpose),
    connections = this.#connections,
    addChecks?: (server: MailServer) => ProgramChecks,
  ): MailServer {
    const { callbacks, reception } = this.#options;
    const server: MailServer = new MailServer(options, connections, {
      onOpen: (connection, pipelined) => {
        connections.makeRoomFor(connection);
        // The store calls of a pipelined recipient must not precede the program's check.
        callbacks.open(connection, purpose, () => (checks?.checksRecipients ? [] : pipelined()));
      },
      hidesAuth: () => checks?.offersAuth() === false,
      onRefused: (state, command, code, text) =>
        callbacks.sessionOf(state).noteRefusal(command, code, text),
      skipsGreetingDelay: (client) => isSubmission(purpose) || reception.mayRelay(client),
    });
    const checks = addChecks?.(server);
    const onSecure = server.view.onSecure.bind(server);
    server.view.onSecure = (socket, session, done) => {
      // With the option `secured`, something in front of the server has terminated TLS.
      if (socket instanceof TLSSocket) callbacks.noteTls(socket, session);
      onSecure(socket, session, done);
    };
    limitClients(server.server, overloadReply(purpose));
    this.#listenForErrors(server);
    acceptProxyHeaders(server);
    sharePendingHandshakes(server, this.#sharingRules);
    return server;
  }

  /** An unhandled error event would crash the process when a client resets its connection. */
  #listenForErrors(server: SMTPServer): void {
    const { log } = this.#options;
    server.prependListener('error', (error: HandshakeFailure & NodeJS.ErrnoException) => {
      if (LISTEN_SYSCALLS.includes(error.syscall)) {
        // As with any server, a port that cannot be opened ends a program that does not handle it.
        if (server.listenerCount('error') === 1) throw error;
        return;
      }
      const client = error.remoteAddress ?? error.meta?.remoteAddress ?? 'unknown';
      if (isTlsError(error)) logFailedHandshake(log, client, error);
      else log.debug('SMTP connection failed', { reason: error.message });
    });
  }

  /** Accepts no new connections and transactions. Current ones may finish within `drainMs`. */
  async stop(drainMs: number): Promise<void> {
    const { clock, reception } = this.#options;
    reception.draining = true;
    const deadline = clock.monotonic() + drainMs;
    const closed = Promise.all(
      this.#ports.map(
        ({ server }) => new Promise<void>((resolve) => server.server.close(() => resolve())),
      ),
    );
    await new Promise<void>((resolve) => {
      const look = (): void => {
        const late = clock.monotonic() >= deadline;
        for (const connection of this.#connections) {
          if (late || this.#canDisconnect(connection)) disconnect(connection);
        }
        if (!late && this.#connections.size > 0) return;
        timer.cancel();
        resolve();
      };
      const timer = clock.every(DRAIN_POLL_MS, look);
      look();
    });
    await settledWithin(clock, closed, CLOSE_GRACE_MS);
  }

  /** A connection without an envelope has not been greeted, and onConnect will reject it. */
  #canDisconnect({ session }: SMTPConnection): boolean {
    if (session.envelope === undefined) return false;
    return this.#options.callbacks.sessionOf(session).canDisconnect;
  }
}

/** Resolves with the port. */
function bindServer(server: SMTPServer, at: Address): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ ...at, backlog: LISTEN_BACKLOG }, () => {
      server.off('error', reject);
      resolve(boundAddress(server)?.port ?? at.port);
    });
  });
}

function boundAddress({ server }: SMTPServer): Address | null {
  const bound = server.address();
  return typeof bound === 'object' && bound !== null
    ? { host: bound.address, port: bound.port }
    : null;
}

function disconnect(connection: SMTPConnection): void {
  connection.send(STOPPING_REPLY.responseCode, STOPPING_REPLY.message, false);
}
