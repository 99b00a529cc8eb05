// Temporary listeners, and connections to them. Runs on the workstation and in the agent.

import { connect, createServer, type Server } from 'node:net';
import type { Endpoint } from '../../config/endpoint.js';

const PROBE_TIMEOUT_MS = 5_000;

const servers: Server[] = [];

/** Sends `greeting` to every client until closePorts(). Resolves with an error code, or ''. */
export function openPort({ host, port }: Endpoint, greeting: string): Promise<string> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.on('error', () => {}).end(greeting));
    server.on('error', (error) => resolve(codeOf(error)));
    server.listen({ host: host || undefined, port }, () => {
      servers.push(server);
      resolve('');
    });
  });
}

export function closePorts(): void {
  for (const server of servers.splice(0)) server.close();
}

/** Resolves with the problem, or ''. Without a `greeting`, any listener will do. */
export function probePort({ host, port }: Endpoint, greeting: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const finish = (problem: string): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(problem);
    };
    const wrongServer = 'another program or host answers there';
    const timer = setTimeout(
      () => finish(socket.connecting ? 'timed out' : wrongServer),
      PROBE_TIMEOUT_MS,
    );
    let received = '';
    socket.on('error', (error) => finish(codeOf(error)));
    socket.on('connect', () => {
      if (greeting === '') finish('');
    });
    socket.on('data', (chunk) => {
      received += chunk;
      if (!greeting.startsWith(received)) finish(wrongServer);
    });
    socket.on('end', () => finish(received === greeting ? '' : wrongServer));
  });
}

function codeOf({ code, message }: NodeJS.ErrnoException): string {
  return code ?? message;
}
