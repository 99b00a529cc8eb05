// Readiness probes over each node's own protocol. They need no password and never reject.

import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';

/** Exceeds the timeout of the node's own check (store/server/health/readiness.ts). */
const TIMEOUT_MS = 2_000;

export interface ProbeTarget {
  readonly host: string;
  readonly port: number;
  /** A Unix socket, in place of host and port. */
  readonly path?: string;
  /** Null without TLS. */
  readonly tls?: ConnectionOptions | null;
}

/** Returns the reason why a store node is not ready, or null if it is ready. */
export async function probeStore(target: ProbeTarget): Promise<string | null> {
  const line = await firstReplyLine(target, 'RAFT.READY\r\n');
  if (line === '+OK') return null;
  return line === '' ? 'no answer' : line.replace(/^-/, '');
}

/** Whether a store node is the leader, and ready. */
export async function probePrimary(target: ProbeTarget): Promise<boolean> {
  return (await firstReplyLine(target, 'RAFT.PRIMARY\r\n')) === '+OK';
}

/** Whether a store node replies at all, even with an error. */
export async function isListening(target: ProbeTarget): Promise<boolean> {
  return (await firstReplyLine(target, 'PING\r\n')) !== '';
}

/** Whether an SMTP server sends its greeting. */
export async function probeSmtp(host: string, port: number): Promise<boolean> {
  return (await firstReplyLine({ host, port }, '')).startsWith('220');
}

/** Finds the leader's id from the nodes' metrics. Null unless exactly one node is leader. */
export async function leaderOf(
  nodes: readonly { readonly id: string; readonly metricsPort: number }[],
  host: string,
): Promise<string | null> {
  const leads = await Promise.all(
    nodes.map(async ({ metricsPort }) => {
      const target = { host, port: metricsPort };
      const text = await sendAndRead(target, `GET /metrics HTTP/1.0\r\nHost: ${host}\r\n\r\n`);
      return text.includes('\nhelios_raft_is_leader 1\n');
    }),
  );
  const leaders = nodes.filter((_, at) => leads[at]);
  return leaders.length === 1 ? leaders[0]!.id : null;
}

async function firstReplyLine(target: ProbeTarget, request: string): Promise<string> {
  const text = await sendAndRead(target, request, (received) => received.includes('\n'));
  return /^(.*?)\r?\n/.exec(text)?.[1] ?? '';
}

/** Sends `request`, and reads until `done` returns true or the connection closes or times out. */
function sendAndRead(
  { host, port, path, tls = null }: ProbeTarget,
  request: string,
  done: (received: string) => boolean = () => false,
): Promise<string> {
  return new Promise((resolve) => {
    let received = '';
    const to = path === undefined ? { host, port } : { path };
    const socket: Socket = tls === null ? connect(to) : connectTls({ ...tls, ...to });
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.on('error', () => {});
    socket.once('close', () => resolve(received));
    if (request !== '') socket.write(request);
    socket.on('data', (chunk) => {
      received += chunk.toString('latin1');
      if (done(received)) socket.destroy();
    });
  });
}
