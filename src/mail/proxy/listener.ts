// The proxy's SMTP listeners.

import { createServer, type Server, type Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import { systemEntropy } from '../../platform/crypto/entropy.js';
import { limitClients } from '../../platform/network/descriptors.js';
import { listenOrExplain, withIpv4Fallback } from '../../platform/network/listen.js';
import { listenOn } from '../../platform/network/net.js';
import { pause } from '../../platform/time/deadline.js';
import { Balancers } from '../address/balancers.js';
import { type MailPort, overloadReply, type Purpose } from '../settings/ports.js';
import { AdmittedSessions } from './admitted-sessions.js';
import { ClientConnection } from './client-connection.js';
import { ClientSession } from './client-session.js';
import { Conversation, type ConversationOptions } from './conversation.js';
import type { ProxyConfig } from './settings.js';

export interface ProxyListenerOptions extends ConversationOptions {
  readonly config: ProxyConfig;
  readonly tls: SecureContext | null;
}

const POLL_MS = 25;

export class ProxyListener {
  readonly #options: ProxyListenerOptions;
  readonly #ports: readonly { readonly server: Server; readonly purpose: Purpose; port: number }[];
  readonly #sessions = new Set<ClientSession>();
  readonly #admitted: AdmittedSessions;
  readonly #balancers: Balancers;
  /** The TLS context for new sessions. */
  tls: SecureContext | null;

  constructor(options: ProxyListenerOptions) {
    this.#options = options;
    this.tls = options.tls;
    this.#admitted = new AdmittedSessions(options.config.maxClients, options.clock, options.log);
    this.#balancers = new Balancers(options.config.proxyFrom);
    // A client may close its side after its last command, and still wants the replies.
    const settings = { allowHalfOpen: true, noDelay: true, keepAlive: true };
    const { smtpPort, smtpPorts } = options.config;
    const usual: MailPort = { port: smtpPort, purpose: 'relay' };
    this.#ports = (smtpPorts.length > 0 ? smtpPorts : [usual]).map((one) => ({
      ...one,
      server: createServer(settings, (socket) => void this.#serve(socket, one.purpose)),
    }));
    // Each client also needs a connection to a node.
    for (const { server, purpose } of this.#ports) limitClients(server, overloadReply(purpose), 2);
  }

  /** After listen(), these have the numbers that were bound. */
  get ports(): readonly MailPort[] {
    return this.#ports;
  }

  /** The number of open client sessions. */
  get active(): number {
    return this.#sessions.size;
  }

  /** Rejects with E_LISTEN. */
  async listen(): Promise<void> {
    const { config, log } = this.#options;
    try {
      for (const one of this.#ports) {
        const address = withIpv4Fallback(config.smtpHost, one.port);
        one.port = (await listenOrExplain(address, 'SMTP', (at) => listenOn(one.server, at))).port;
        one.server.on('error', ({ message: reason }) =>
          log.warn('The SMTP port failed', { reason }),
        );
      }
    } catch (error) {
      for (const { server } of this.#ports) server.close();
      throw error;
    }
  }

  /** Refuses new clients and transactions, and gives running ones `drainMs` to finish. */
  async stop(drainMs: number): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.monotonic() + drainMs;
    for (const { server } of this.#ports) server.close();
    for (const session of this.#sessions) session.stop();
    while (this.#sessions.size > 0 && clock.monotonic() < deadline) await pause(clock, POLL_MS);
    for (const session of this.#sessions) session.abort();
  }

  async #serve(socket: Socket, purpose: Purpose): Promise<void> {
    const { config, clock, log } = this.#options;
    const { idleTimeoutMs, maxMessageBytes } = config;
    const address = socket.remoteAddress ?? '';
    const isBalancer = this.#balancers.sendsHeader(address);
    const remote = { address, port: socket.remotePort ?? 0 };
    const conversation = new Conversation(systemEntropy.uuid(), this.#options);
    const client = new ClientConnection(socket, clock, idleTimeoutMs, () => conversation.close());
    const isCrowded = (): boolean => this.#sessions.size > config.maxClients / 2;
    const session = new ClientSession({
      client,
      remote,
      isBalancer,
      conversation,
      admitted: this.#admitted,
      purpose,
      tls: this.tls,
      maxMessageBytes,
      isCrowded,
      clock,
      log,
    });
    this.#sessions.add(session);
    await session.run();
    this.#sessions.delete(session);
  }
}
