// Free TCP ports for tests. They are below the range that the kernel uses for outgoing connections
// (from 32768 on Linux), so that no connection takes a port before its server has started.

import { createServer } from 'node:net';

const FIRST_PORT = 10_000;
/** Each test worker has its own port range, so that a restarted server finds its port free. */
const WORKER_RANGES = 8;
const PORTS_PER_WORKER = 2750;
const rangeIndex = Number(process.env.VITEST_POOL_ID ?? process.pid) % WORKER_RANGES;
let next = process.pid * 101;

/** Returns `count` distinct unused ports. */
export async function freePorts(count: number, host = '127.0.0.1'): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = FIRST_PORT + rangeIndex * PORTS_PER_WORKER + (next++ % PORTS_PER_WORKER);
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
