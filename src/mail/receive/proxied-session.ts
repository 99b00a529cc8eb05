// The failover state of a session that arrives through helios-proxy.

import { isSubmission, type Purpose } from '../settings/ports.js';

/** A login, as the node that checked it has named it. */
export interface NamedLogin {
  readonly user: string;
  /** The node's login whose password was checked. Empty if a program's onAuth has decided. */
  readonly account: string;
}

/** The proxy's handshake line: the client, and the state of its session. */
export interface ProxiedClient {
  /** Unique among all sessions of all proxies. */
  readonly session: string;
  /** Counts the session's connections to nodes, from 0. */
  readonly connection: number;
  /** True if another node has counted the connection, or if a load balancer's check opened it. */
  readonly isCounted: boolean;
  readonly address: string;
  readonly port: number;
  /** The purpose of the proxy's port. */
  readonly purpose: Purpose;
  readonly tls: boolean;
  /** The authenticated user; empty without a login. */
  readonly user: string;
  /** See NamedLogin. */
  readonly account: string;
  /** Unix ms of the login. */
  readonly loginAt: number;
  /** The number of messages completed in this session. */
  readonly messages: number;
  /** The number of MAIL and RCPT commands that the proxy is about to replay. */
  readonly repeated: number;
  /** True for the proxy's health check. */
  readonly isCheck: boolean;
}

export class ProxiedSession {
  readonly client: ProxiedClient;
  /** The number of replayed commands still expected. */
  #replaysLeft: number;

  constructor(client: ProxiedClient) {
    this.client = client;
    this.#replaysLeft = client.repeated;
  }

  /** True if the client connected to a submission port of the proxy. */
  get isSubmission(): boolean {
    return isSubmission(this.client.purpose);
  }

  /** Call once per MAIL and RCPT. True for a replayed command, which is already charged. */
  takeReplayed(): boolean {
    if (this.#replaysLeft <= 0) return false;
    this.#replaysLeft -= 1;
    return true;
  }

  /** True if this transaction of the connection began on another node. */
  isMoved(transactionNumber: number): boolean {
    return this.client.repeated > 0 && transactionNumber === 1;
  }

  /** The message's idempotency key, which is the same on every node. */
  messageKey(transactionNumber: number): string {
    return `${this.client.session}.${this.client.messages + transactionNumber}`;
  }
}
