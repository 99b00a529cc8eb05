// An SMTP server of your own, made with smtp-server, that is one of the SMTP nodes: it shares
// limits, sessions and the queue with them through a store, has the relay rules of helios-smtp, and
// gets clients from helios-proxy.

import { isIP } from 'node:net';
import type { SMTPServer } from 'smtp-server';
import type { Cluster, WantedState } from '../client/coordination/cluster.js';
import type { NodeState } from '../client/coordination/view.js';
import type { JobStore } from '../client/jobs/store.js';
import { systemClock } from '../platform/clock.js';
import { systemEntropy } from '../platform/entropy.js';
import { systemProcess } from '../platform/process.js';
import { mailConfigFrom } from './config.js';
import { readFiles } from './key-files.js';
import { COUNTED, type Counted } from './limits/limit.js';
import type { Taken } from './limits/limits.js';
import type { Caller } from './limits/uses.js';
import { SmtpNode } from './node/node.js';
import type { QueueDepth } from './queue/queue.js';
import type { ServerOptions } from './receive/callbacks.js';
import type { ListedSession } from './receive/sessions.js';
import type { SharedMailSettings } from './settings-type.js';
import type { SmtpReply } from './smtp-reply.js';
import { openMailLog } from './status/mail-log-lines.js';

export class SharedMail {
  readonly #node: SmtpNode;
  readonly #hasHttp: boolean;

  /**
   * `settings` are those of helios-smtp, in the form of its YAML file:
   *
   *     { store: { url: 'valkey://10.0.0.1:6379' }, smtp: { relay_domains: ['example.org'] } }
   *
   * Throws an error with the code E_CONFIG that names all wrong settings.
   */
  constructor(settings: SharedMailSettings = {}) {
    const { values: config, origins, notes } = mailConfigFrom(settings, systemProcess.hostname);
    const log = openMailLog(config);
    for (const note of notes) log.warn(note);
    if (config.smtpPorts.length > 0) {
      log.warn('smtp.ports has no effect: a custom SMTP server listens on smtp.port');
    }
    this.#hasHttp = origins.metricsPort.source !== 'default';
    this.#node = new SmtpNode({
      config,
      ...readFiles(config),
      clock: systemClock,
      log,
      random: () => systemEntropy.seed48() / 2 ** 48,
    });
  }

  /**
   * For `new SMTPServer()`. A callback of your own can do more and then call the one that is here;
   * `onClose` must always be called.
   */
  get serverOptions(): ServerOptions {
    return {
      ...this.#node.service.callbacks.optionsFor('relay'),
      // MailServer does this by itself. The library would put a second code before ours.
      lenientAddressParsing: true,
      hideENHANCEDSTATUSCODES: true,
    };
  }

  /**
   * Makes the server an SMTP node like any other. It listens at `smtp.host` and `smtp.port`, unless
   * it listens already, and closes for maintenance. If `metrics.port` is set, the HTTP listener is
   * there. Mail in the queue is delivered, at most `queue.concurrency` messages at once. If the
   * store cannot be reached within `store.command_timeout`, it resolves too: clients get 451 until
   * the store is there. Rejects with E_LISTEN if a port cannot be used.
   *
   * Without `server` it only delivers mail, and the other nodes do not hear of this one. Then call
   * it before the server listens.
   */
  start(server?: SMTPServer): Promise<void> {
    return server === undefined ? this.#node.deliver() : this.#node.serve(server, this.#hasHttp);
  }

  /**
   * Lets clients finish their messages, or go on at another node if they came through helios-proxy.
   * Gives messages that are not delivered within `smtp.drain_timeout` back to the queue, waits up
   * to `next_hop.drain_timeout` for servers that have one and have not answered, and leaves the
   * store.
   */
  stop(): Promise<void> {
    return this.#node.stop();
  }

  /** All SMTP nodes: who is there and who leads, with locks and shared values. */
  get cluster(): Omit<Cluster, 'join' | 'announce' | 'leave'> {
    return this.#node.cluster;
  }

  /** For queues of jobs of your own. */
  get store(): JobStore {
    return this.#node.service.store;
  }

  /** `maintenance` when the server takes no mail and has given its work to the other nodes. */
  get state(): NodeState {
    return this.#node.state;
  }

  /**
   * Takes the server out of service, or puts it back. It stays so, also after a restart. Resolves
   * when the state is reached. Rejects if the store cannot be reached.
   */
  want(state: WantedState): Promise<void> {
    return this.#node.want(state);
  }

  /**
   * Counts `amount` (from 1; bytes for `bytes`) towards all limits for `of`, for events that the
   * callbacks do not know. Nothing is counted if a limit refuses it. Rejects only for wrong
   * arguments, with a TypeError: without the store each limit does what its `when_store_is_away`
   * says.
   */
  async take(of: Counted, caller: Caller, amount = 1): Promise<Taken> {
    if (!COUNTED.includes(of)) {
      throw new TypeError(`no limit counts ${of}; expected ${COUNTED.join(', ')}`);
    }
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
   * Why the relay rules refuse a recipient, or null. `client` is an IP address; `user` is empty
   * without a login.
   */
  relayRefusal(client: string, user: string, recipient: string): SmtpReply | null {
    return this.#node.service.relay.refusal(client, user, recipient);
  }

  /** Up to 1000 open sessions of all servers. Rejects if the store cannot be reached. */
  sessions(): Promise<readonly ListedSession[]> {
    return this.#node.service.sessions.list();
  }

  /** How many messages wait, are being delivered, and have failed. Rejects like `sessions`. */
  queueDepth(): Promise<QueueDepth> {
    return this.#node.service.queue.depth();
  }
}
