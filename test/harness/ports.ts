// Free TCP ports for tests. They are below the range that the kernel uses for outgoing connections
// (from 32768 on Linux), so that no connection takes a port before its server has started.

import { createServer } from 'node:net';

const FIRST = 10_000;
/** Each test worker has its own port range, so that a restarted server finds its port free. */
const PARTS = 8;
const COUNT = 2750;
const part = Number(process.env.VITEST_POOL_ID ?? process.pid) % PARTS;
let next = process.pid * 101;

/** Returns `count` distinct unused ports. */
export async function freePorts(count: number, host = '127.0.0.1'): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = FIRST + part * COUNT + (next++ % COUNT);
    if (await isFree(port, host)) ports.push(port);
  }
  return ports;
}

export async function freePort(host?: string): Promise<number> {
  const [port] = await freePorts(1, host);
  return port!;
}

function isFree(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, host, () => server.close(() => resolve(true)));
  });
}
