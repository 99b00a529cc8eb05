// Opens connections to nodes.

import { reasonOf } from '../../base/errors.js';
import { systemEntropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import type { ProxiedClient } from '../receive/proxied-session.js';
import { type GreetedLink, NodeLink, type NodeLinkOptions } from './node-link.js';
import type { NodePool, ProxyNode } from './node-pool.js';
import type { ProxyKey } from './proxy-key.js';
import { isLeaving } from './reply.js';

export interface ConnectorOptions {
  readonly key: Pick<ProxyKey, 'current'>;
  readonly pool: NodePool;
  readonly clock: Clock;
  readonly connectTimeoutMs: number;
  readonly farTimeoutMs: number;
  readonly replyTimeoutMs: number;
}

const HEALTH_CHECK: Omit<ProxiedClient, 'session'> = {
  address: '127.0.0.1',
  port: 0,
  purpose: 'relay',
  tls: false,
  user: '',
  account: '',
  loginAt: 0,
  isCheck: true,
  connection: 0,
  messages: 0,
  repeated: 0,
  isCounted: true,
};

export class NodeConnector {
  readonly #options: ConnectorOptions;

  constructor(options: ConnectorOptions) {
    this.#options = options;
  }

  /** The link counts as a session of the node until it is closed. Rejects with LinkLostError. */
  open(node: ProxyNode, hello: ProxiedClient): Promise<GreetedLink> {
    const onData = (): void => {
      node.hasSentData = true;
    };
    const about = { links: node.links, onData };
    return this.#options.pool.begin(node, () => this.#openLink(node, hello, about));
  }

  #openLink(
    node: ProxyNode,
    hello: ProxiedClient,
    about: Pick<NodeLinkOptions, 'links' | 'onData'>,
  ): Promise<GreetedLink> {
    const { key, pool, clock, replyTimeoutMs: replyMs } = this.#options;
    const { connectTimeoutMs, farTimeoutMs } = this.#options;
    const connectMs = pool.isFar(node) ? farTimeoutMs : connectTimeoutMs;
    const { host, port } = node.facts;
    return NodeLink.open(
      { host, port, ...key.current, connectMs, replyMs, clock, ...about },
      hello,
    );
  }

  /** Returns why the node is unhealthy, or null. A node at its client limit counts as healthy. */
  async check(node: ProxyNode): Promise<string | null> {
    try {
      const session = systemEntropy.uuid();
      const about = { links: new Set<NodeLink>(), onData: () => {} };
      const { link, greeting } = await this.#openLink(node, { ...HEALTH_CHECK, session }, about);
      const reply = greeting.code === 220 ? await link.ask('EHLO helios-proxy') : greeting;
      link.close();
      if (!isLeaving(reply)) return null;
      // The node cannot accept mail, so its sessions must fail over even though it still replies.
      node.hasSentData = false;
      return reply.lines.join(' ');
    } catch (error) {
      return reasonOf(error);
    }
  }
}
