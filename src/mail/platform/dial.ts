// Outbound connections as streams. The mail simulator has its own implementation.

import { connect } from 'node:net';
import type { Duplex } from 'node:stream';

export type SocketTarget =
  | { readonly host: string; readonly port: number; readonly localAddress?: string }
  | { readonly path: string };

/** Emits `connect`, and `timeout` after setTimeout(), as a socket of node:net does. */
export interface DialedSocket extends Duplex {
  readonly connecting: boolean;
  /** Limits the time without activity. 0 removes the limit. */
  setTimeout(ms: number): unknown;
}

export type Dial = (target: SocketTarget) => DialedSocket;

/** Keeps NAT mappings alive while a server takes long to reply. */
const KEEPALIVE_MS = 30_000;

export const systemDial: Dial = (target) =>
  connect(target).setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
