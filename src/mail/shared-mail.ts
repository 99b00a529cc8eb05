// The library that embeds a mail node in a program with its own SMTP callbacks.

import { isIP } from 'node:net';
import type { SMTPServer } from 'smtp-server';
import { OperationalError } from '../base/errors.js';
import { aString, type OptionKinds, requireOptions } from '../base/library/options.js';
import type { StoreCredentials } from '../client/connection/store.js';
import type { Cluster, WantedState } from '../client/coordination/cluster.js';
import type { NodeState } from '../client/coordination/view.js';
import type { JobStore } from '../client/jobs/store.js';
import { systemProcess } from '../platform/process.js';
import { type Counted, LIMITED_EVENTS } from './limits/limit.js';
import type { Taken } from './limits/limits.js';
import type { Caller } from './limits/uses.js';
import { SmtpNode } from './node/node.js';
import { systemMailPlatform } from './platform/mail-platform.js';
import type { QueueDepth } from './queue/queue.js';
import type { CustomServerOptions } from './receive/adapter/program-options.js';
import type { ListedSession } from './receive/sessions.js';
import { mailConfigFrom } from './settings/config.js';
import { readFiles } from './settings/key-files.js';
import type { SharedMailSettings } from './settings/settings-type.js';
import type { SmtpReply } from './smtp-reply.js';
import { openMailLog } from './telemetry/mail-log-lines.js';

/** A misspelt field would skip the limits that count by it. */
const CALLER_KINDS: OptionKinds<Caller> = {
  client: aString,
  user: aString,
  senderDomain: aString,
  recipientDomain: aString,
};

/**
 * A mail node with your own SMTP callbacks. It shares rate limits, sessions and the queue
 * with the other nodes, applies the relay rules of helios-smtp, and works behind helios-proxy.
 *
 * @example
 * const mail = new SharedMail({
 *   store: { url: 'valkey://10.0.0.1:6379' },
 *   smtp: { relay_domains: ['example.org'] },
 * });
 * await mail.start(mail.createServer());
 */
export class SharedMail {
  readonly #node: SmtpNode;
  readonly #hasHttp: boolean;
  #hasServer = false;

  /**
   * Connects to the store in the background.
   *
   * @param settings The settings of helios-smtp, structured like its YAML file.
   * @throws An error with the code `E_CONFIG` that lists every invalid setting.
   */
  constructor(settings: SharedMailSettings = {}) {
    const { values: config, origins, notes } = mailConfigFrom(settings, systemProcess.hostname);
    const log = openMailLog(config);
    for (const note of notes) log.warn(note);
    this.#hasHttp = origins.metricsPort.source !== 'default';
    this.#node = new SmtpNode({
      config,
      ...readFiles(config),
      platform: systemMailPlatform,
      log,
    });
  }

  /**
   * Creates a server from the options of smtp-server; pass it to start(). Your callbacks run before
   * the node's own checks, and those in `after` run once these have passed.
   *
   * @throws An error with the code `E_CONFIG` for an unknown or invalid option, or a missing
   * certificate.
   * @example
   * const server = mail.createServer({
   *   onRcptTo: ({ address }, session, done) =>
   *     done(isKnown(address) ? null : new SmtpReply(550, '5.1.1 There is no such user')),
   * });
   */
  createServer(options: CustomServerOptions = {}): SMTPServer {
    return this.#node.createServer(options);
  }

  /**
   * Always throws. Spreading `undefined` into the options of an SMTPServer would give a server that
   * accepts all mail and discards it.
   *
   * @deprecated Use createServer().
   */
  get serverOptions(): never {
    throw new OperationalError('E_CONFIG', 'serverOptions has been removed; use createServer()');
  }

  /**
   * Joins the cluster and starts delivering queued mail. The server listens on `smtp.host` and
   * `smtp.port` unless it is already listening. The HTTP listener opens only if `metrics.port` is
   * set. If the store is unavailable, the node starts anyway and replies 451 until it is back.
   *
   * @param server A server from createServer(). Omit it to deliver mail without joining the node
   * registry. In that case, call start() before your server listens.
   * @throws An error with the code `E_LISTEN` if a port cannot be bound, or `E_CONFIG` if the
   * server is not from this object's createServer().
   */
  start(server?: SMTPServer): Promise<void> {
    if (server === undefined) return this.#node.deliver();
    if (this.#hasServer) {
      const text = 'start() takes one server; call listen() on the others';
      return Promise.reject(new OperationalError('E_CONFIG', text));
    }
    this.#hasServer = true;
    return this.#node.serve(server, this.#hasHttp).catch((error: unknown) => {
      this.#hasServer = false;
      throw error;
    });
  }

  /**
   * Shuts down gracefully and disconnects from the store. Transactions and deliveries get
   * `smtp.drain_timeout` to finish, and proxied sessions fail over. Deliveries that only await
   * their final reply get `next_hop.drain_timeout` in addition. Undelivered mail stays queued.
   */
  stop(): Promise<void> {
    return this.#node.stop();
  }

  /** The cluster of SMTP nodes: membership, leader election, locks and shared values. */
  get cluster(): Omit<Cluster, 'join' | 'announce' | 'leave'> {
    return this.#node.cluster;
  }

  /** The store connection, which your own job queues can reuse. */
  get store(): JobStore {
    return this.#node.service.store;
  }

  /** Sets the credentials for later reconnections. The log reports if they do not work. */
  useStoreCredentials(credentials: StoreCredentials): void {
    this.#node.service.store.useCredentials(credentials);
  }

  /** The node's state: `active` in service, then `draining` and `maintenance` after want(). */
  get state(): NodeState {
    return this.#node.state;
  }

  /**
   * Enters or leaves maintenance. The state persists across restarts. Resolves when the transition
   * is complete, and rejects if the store is unavailable.
   */
  want(state: WantedState): Promise<void> {
    return this.#node.want(state);
  }

  /**
   * Charges an event that did not pass through the SMTP callbacks to all matching limits, or to
   * none if one is exceeded. During a store outage, each limit follows `on_store_error`.
   *
   * @param amount A positive integer; the size for `bytes`. Default: 1
   * @throws TypeError if an argument is invalid, and `E_CONFIG` for an unknown field of `caller`.
   * @example
   * const { refusal } = await mail.take('messages', { client: '192.0.2.1', user: 'ann' });
   */
  async take(of: Counted, caller: Caller, amount = 1): Promise<Taken> {
    if (!LIMITED_EVENTS.includes(of)) {
      throw new TypeError(`no limit counts ${of}; expected ${LIMITED_EVENTS.join(', ')}`);
    }
    requireOptions('E_CONFIG', 'take(caller)', caller, CALLER_KINDS);
    if (isIP(caller.client) === 0) {
      throw new TypeError(`client is ${caller.client}; expected an IP address`);
    }
    if (!Number.isSafeInteger(amount) || amount < 1) {
      throw new TypeError(`amount is ${amount}; expected a whole number from 1`);
    }
    const { limits } = this.#node.service;
    const { refusal, pauseMs, giveBack } = await limits.take([of], caller, amount);
    return { refusal, pauseMs, giveBack };
  }

  /**
   * Checks the relay rules. Returns the rejection, or null if the recipient is allowed.
   *
   * @param client The client's IP address.
   * @param user The authenticated user, or an empty string.
   */
  relayRefusal(client: string, user: string, recipient: string): SmtpReply | null {
    return this.#node.service.relay.refusal(client, user, recipient);
  }

  /** Up to 1000 open sessions of all servers. Rejects if the store cannot be reached. */
  sessions(): Promise<readonly ListedSession[]> {
    return this.#node.service.sessions.list();
  }

  /** Counts the messages in the shared queue. Rejects if the store cannot be reached. */
  queueDepth(): Promise<QueueDepth> {
    return this.#node.service.queue.depth();
  }
}
