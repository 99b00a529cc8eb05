// Free TCP ports for tests. They are below the range that the kernel uses for outgoing connections
// (from 32768 on Linux), so that no connection takes a port before its server has started.

import { createServer } from 'node:net';

const FIRST = 10_000;
/**
 * Each worker of a test run has a part of its own: a server that is started again needs its port.
 */
const PARTS = 8;
const COUNT = 2750;
const part = Number(process.env.VITEST_POOL_ID ?? process.pid) % PARTS;
let next = process.pid * 101;

/** Different ports on which nothing listens. */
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
