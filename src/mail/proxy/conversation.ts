// Relays a client's session to a node. If the node fails, the session is replayed on another node,
// including any unanswered command. Each message has an idempotency key, so a replay cannot queue
// it twice.

import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { Origin } from '../receive/adapter/proxy-header.js';
import type { ProxiedClient } from '../receive/proxied-session.js';
import type { Purpose } from '../settings/ports.js';
import type { Affinity } from './affinity.js';
import type { NodeConnector } from './connector.js';
import { type GreetedLink, LinkLostError, type NodeLink } from './node-link.js';
import type { NodePool, ProxyNode } from './node-pool.js';
import { ReplayState } from './replay-state.js';
import { isLeaving, isOverShare, type NodeReply, replyOf } from './reply.js';

export interface ConversationOptions {
  readonly pool: NodePool;
  readonly affinity: Affinity;
  readonly connector: NodeConnector;
  readonly waitTimeoutMs: number;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called when the session fails over to another node. */
  readonly onMove: () => void;
}

export interface ConversationClient extends Origin {
  readonly purpose: Purpose;
}

export class NoNodeError extends OperationalError {
  constructor(reason: string) {
    super('E_NO_NODE', reason);
  }
}

export class ClientGoneError extends Error {}

/** The node refuses the client, and another one would do the same. */
export class NodeRefusedError extends Error {
  readonly reply: NodeReply;

  constructor(reply: NodeReply) {
    super(reply.lines.join(' '));
    this.reply = reply;
  }
}

/** After this many consecutive node failures, the session is assumed to be causing them. */
const CRASHES_MAX = 3;
/** A link that carried data for this long resets the count of node failures. */
const STABLE_LINK_MS = 10_000;
const RETRY_MS = 250;
/** For a session whose login cannot move to another node. */
const LOG_IN_AGAIN = replyOf(421, '4.7.0 The server of this session has stopped; log in again');

export class Conversation {
  readonly #options: ConversationOptions;
  /** Unique among all sessions of all proxies. */
  readonly #sessionId: string;
  #client: ConversationClient = { address: '', port: 0, purpose: 'relay' };
  #replay = new ReplayState(false, 0);
  #link: NodeLink | null = null;
  /** The link from before STARTTLS. It keeps the connection counted until the next link opens. */
  #plainLink: NodeLink | null = null;
  #node: ProxyNode | null = null;
  #linkCounter = 0;
  #isGreeted = false;
  /** A load balancer's health check, which connection limits do not apply to. */
  #isHealthCheck = false;
  #nodeFailures = 0;
  #linkedAt = 0;
  #lastDataSentAt = 0;
  #isClosed = false;
  /** The refusal of a full node at which this client holds the most connections. */
  #overShare: NodeReply | null = null;

  constructor(session: string, options: ConversationOptions) {
    this.#sessionId = session;
    this.#options = options;
  }

  /** Resolves with the greeting. Rejects with NoNodeError or NodeRefusedError. */
  async open(client: ConversationClient, isHealthCheck: boolean): Promise<NodeReply> {
    this.#isHealthCheck = isHealthCheck;
    this.#client = client;
    return (await this.#connect()).greeting;
  }

  get isInTransaction(): boolean {
    return this.#replay.mail !== '';
  }

  get isLoggingIn(): boolean {
    return this.#replay.login.length > 0;
  }

  /**
   * Resolves with the reply to a line of the client. The node gets the `following` lines early, so
   * they must be those of the next calls. Rejects with NoNodeError.
   */
  async ask(line: string, following?: () => string[]): Promise<NodeReply> {
    const reply = await this.#withFailover((link) => link.ask(line, following));
    return this.#replay.note(line, reply);
  }

  /** Sends the next part of a message, after DATA. Rejects with NoNodeError. */
  async send(bytes: Buffer): Promise<void> {
    await this.#replay.data?.add(bytes);
    // A new link replays the whole message, including these bytes.
    if (!this.#link?.isOpen) {
      await this.#connect();
      return;
    }
    try {
      await this.#link.send(bytes);
      this.#lastDataSentAt = this.#options.clock.monotonic();
    } catch (error) {
      this.#recordLostLink(error);
    }
  }

  /** Sends the last chunk and the terminator, and returns the reply. Rejects with NoNodeError. */
  async finish(bytes: Buffer): Promise<NodeReply> {
    const reply = await this.#withFailover((link) => link.finish(bytes));
    await this.#replay.endMessage();
    return reply;
  }

  /** Aborts the current message. Idempotent. */
  dropMessage(): void {
    if (this.#replay.data === null) return;
    this.#link?.close();
    void this.#replay.endMessage();
  }

  /** Resets the session after the client's TLS handshake. */
  restart(): void {
    this.#plainLink = this.#link;
    this.#link = null;
    this.#replay = new ReplayState(true, this.#replay.messages);
  }

  close(): void {
    this.#isClosed = true;
    this.#plainLink?.close();
    this.#link?.close();
    void this.#replay.discard();
  }

  async #withFailover(step: (link: NodeLink) => Promise<NodeReply>): Promise<NodeReply> {
    for (;;) {
      const link = this.#link?.isOpen ? this.#link : (await this.#connect()).link;
      try {
        const reply = await step(link);
        if (!isLeaving(reply)) {
          this.#nodeFailures = 0;
          if (this.#node !== null) this.#options.pool.keep(this.#node);
          return reply;
        }
        link.close();
      } catch (error) {
        this.#recordLostLink(error);
      }
    }
  }

  /** Records a lost link. Rethrows any other error. */
  #recordLostLink(error: unknown): void {
    if (this.#isClosed) throw new ClientGoneError();
    if (!(error instanceof LinkLostError)) throw error;
    const { log, pool } = this.#options;
    log.info('Node lost', { session: this.#sessionId, reason: error.message });
    if (error.isExpected) return;
    if (this.#node !== null) pool.lose(this.#node);
    if (this.#lastDataSentAt - this.#linkedAt > STABLE_LINK_MS) this.#nodeFailures = 0;
    this.#nodeFailures += 1;
    if (this.#nodeFailures >= CRASHES_MAX)
      throw new NoNodeError(`${this.#nodeFailures} nodes were lost`);
  }

  /** Picks a node and replays the session on it. */
  async #connect(): Promise<GreetedLink> {
    const { pool, affinity, clock, waitTimeoutMs } = this.#options;
    const { address } = this.#client;
    this.#plainLink?.close();
    this.#overShare = null;
    const deadline = clock.monotonic() + waitTimeoutMs;
    const tried = new Set<ProxyNode>();
    const usual = await affinity.nodeOf(address);
    for (let reason = 'no node is up'; ;) {
      if (this.#isClosed) throw new ClientGoneError();
      const node = pool.choose(address, tried, usual);
      if (node !== null) {
        const result = await this.#tryNode(node);
        if (typeof result !== 'string') {
          void affinity.remember(address, node.id);
          return result;
        }
        reason = `${node.id}: ${result}`;
        tried.add(node);
        continue;
      }
      // Such a client does not wait for room, since its retries would keep the nodes busy.
      if (this.#overShare !== null) throw new NodeRefusedError(this.#overShare);
      const left = deadline - clock.monotonic();
      if (left <= 0) throw new NoNodeError(reason);
      await pool.changed(Math.min(left, RETRY_MS));
      tried.clear();
    }
  }

  /** Returns the link, or the reason why the node cannot take the session. */
  async #tryNode(node: ProxyNode): Promise<GreetedLink | string> {
    const { pool, connector, onMove } = this.#options;
    let opened: GreetedLink;
    try {
      opened = await connector.open(node, this.#nextHandshake());
    } catch (error) {
      pool.report(node, false);
      return reasonOf(error);
    }
    const { link, greeting } = opened;
    this.#linkedAt = this.#options.clock.monotonic();
    this.#node = node;
    pool.report(node, true);
    try {
      if (greeting.code !== 220) return this.#handleRefusal(link, greeting);
      await this.#replaySession(link);
    } catch (error) {
      link.close();
      if (error instanceof ReplayError) return error.message;
      this.#recordLostLink(error);
      return reasonOf(error);
    }
    if (this.#isGreeted) onMove();
    this.#isGreeted = true;
    this.#link = link;
    if (this.#isClosed) link.close();
    return opened;
  }

  #nextHandshake(): ProxiedClient {
    const { tls, named, loginAt, messages, envelope } = this.#replay;
    const connection = this.#linkCounter;
    this.#linkCounter += 1;
    return {
      session: this.#sessionId,
      ...this.#client,
      tls,
      user: named.user,
      account: named.account,
      loginAt,
      messages,
      repeated: envelope.length,
      connection,
      isCheck: false,
      isCounted: this.#isGreeted || this.#isHealthCheck,
    };
  }

  #handleRefusal(link: NodeLink, greeting: NodeReply): string {
    link.close();
    const text = greeting.lines.join(' ');
    if (isOverShare(greeting)) this.#overShare = greeting;
    // Every node would repeat a policy rejection (X.7.X, RFC 3463), so do not fail over.
    if (!this.#isGreeted && /^[45]\.7\./.test(text)) throw new NodeRefusedError(greeting);
    return `${greeting.code} ${text}`;
  }

  async #replaySession(link: NodeLink): Promise<void> {
    const { hello, login, envelope, data } = this.#replay;
    if (hello !== '') await replayCommand(link, hello, 250);
    if (this.#replay.unnamedLogin.length > 0) await this.#repeatLogin(link);
    for (const line of login) await replayCommand(link, line, 334);
    for (const line of envelope) await replayCommand(link, line, 250);
    if (data === null) return;
    await replayCommand(link, 'DATA', 354);
    for await (const bytes of data.read()) await link.send(bytes);
  }

  async #repeatLogin(link: NodeLink): Promise<void> {
    const exchange = this.#replay.unnamedLogin;
    // The answer to another node's challenge would count as a failed login.
    if (/\sCRAM-MD5/i.test(exchange[0]!)) throw new NodeRefusedError(LOG_IN_AGAIN);
    for (const line of exchange) {
      const reply = await link.ask(line);
      if (reply.code === 235) return this.#replay.noteRepeatedLogin(reply);
      if (reply.code === 454 || isLeaving(reply))
        throw new ReplayError(`AUTH was answered with ${reply.code} ${reply.lines.join(' ')}`);
      if (reply.code !== 334) break;
    }
    throw new NodeRefusedError(LOG_IN_AGAIN);
  }
}

/** A replayed command got a different reply than it did on the previous node. */
class ReplayError extends Error {}

async function replayCommand(link: NodeLink, line: string, expected: number): Promise<void> {
  const { code, lines } = await link.ask(line);
  if (Math.floor(code / 100) === Math.floor(expected / 100)) return;
  const [verb] = line.split(/[ :]/, 1);
  throw new ReplayError(`${verb} was answered with ${code} ${lines.join(' ')}`);
}
