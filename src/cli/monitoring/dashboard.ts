// `dashboard`: forwards a local port to a node's dashboard. The tunnel presents the client
// certificate and verifies the private CA, so the browser needs neither.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIP, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { CliError } from '../frame/errors.js';
import type { NodeAddress } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import type { Subcommand } from '../frame/subcommand.js';
import { wholeNumber } from '../frame/values.js';

const DEFAULT_HTTP_PORT = 8443;
const CONNECT_TIMEOUT_MS = 3_000;

export const DASHBOARD_SUBCOMMAND: Subcommand = {
  name: 'dashboard',
  help: 'serve the dashboard on a local port, and print a login link',
  options: [
    {
      flags: '--http-port <port>',
      help: `port of gateway.listen (default: ${DEFAULT_HTTP_PORT})`,
      read: wholeNumber,
    },
  ],
  run: ({ session, given: { httpPort } }) =>
    serveDashboard(session, Number(httpPort ?? DEFAULT_HTTP_PORT)),
};

async function serveDashboard(session: CliSession, port: number): Promise<undefined> {
  const { withLoginCode } = await import('./dashboard-address.js');
  const { terminal, access } = session;
  // Explains a wrong password or certificate.
  const { at } = await session.connected();
  const hosts = new Set([at, ...session.hosts].map(({ host }) => host));
  const nodes = [...hosts].map((host) => ({ host, port }));
  (await connectToAny(nodes, access.tls)).destroy();
  const server = createServer((browser) => {
    browser.on('error', () => {});
    connectToAny(nodes, access.tls).then(
      (node) =>
        browser.destroyed ? node.destroy() : pipeline(browser, node, browser, () => node.destroy()),
      () => browser.destroy(),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const page = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const url = await withLoginCode(page, access.username || 'default', access.password);
  terminal.out(session.isJson ? JSON.stringify({ url }) : `Dashboard: ${url}`);
  terminal.error('Press Ctrl-C to close it.');
  await once(server, 'close');
  return undefined;
}

/** Moves the node that answers to the front of `nodes`, so the tunnel stays with it. */
async function connectToAny(nodes: NodeAddress[], tls: ConnectionOptions | null): Promise<Socket> {
  const failures: string[] = [];
  for (const at of [...nodes]) {
    let socket: Socket | undefined;
    try {
      const name = isIP(at.host) === 0 ? { servername: at.host } : {};
      socket = tls === null ? connect(at) : connectTls({ ...tls, ...at, ...name });
      const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS);
      await once(socket, tls === null ? 'connect' : 'secureConnect', { signal });
      nodes.unshift(...nodes.splice(nodes.indexOf(at), 1));
      return socket;
    } catch (error) {
      socket?.destroy();
      failures.push(`${formatEndpoint(at)} cannot be reached: ${reasonOf(error)}`);
    }
  }
  throw new CliError([...failures, 'Check gateway.listen and --http-port.'].join('\n'));
}
