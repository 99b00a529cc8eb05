// Keeps clients from using up the file descriptors that the log, snapshots, members and outgoing
// connections need. All listeners of the process share one budget.
//
// Pass each new client listener to `limitClients`.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Server, Socket } from 'node:net';

export interface DescriptorUsage {
  /** Descriptors that clients hold on all ports. */
  readonly used: number;
  /** The most that clients may hold; Infinity if the limit of the process is unknown. */
  readonly budget: number;
}

export const RESP_REFUSAL = '-ERR max number of clients reached\r\n';

const RESERVED_SHARE = 1 / 4;
const RESERVED_MIN = 96;
const RESERVED_MAX = 2048;
/** Each port accepts this many clients in any case, so that a leak on another spares health checks. */
const CLIENTS_PER_PORT_MIN = 4;

let openFilesLimit: number | null = null;
let used = 0;

/** The number of descriptors that clients never get. */
export function reservedDescriptors(): number {
  openFilesLimit ??= readOpenFilesLimit();
  return Math.min(
    RESERVED_MAX,
    Math.max(RESERVED_MIN, Math.floor(RESERVED_SHARE * openFilesLimit)),
  );
}

export function clientDescriptors(): DescriptorUsage {
  openFilesLimit ??= readOpenFilesLimit();
  return { used, budget: Math.max(CLIENTS_PER_PORT_MIN, openFilesLimit - reservedDescriptors()) };
}

/**
 * Makes `server` close connections beyond the budget at once, after sending `refusal`. Call this
 * after adding the connection listeners. `cost` is the number of descriptors that a client needs.
 */
export function limitClients<S extends Server>(server: S, refusal = '', cost = 1): S {
  const { budget } = clientDescriptors();
  const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
  let clients = 0;
  const release = (): void => {
    clients--;
    used -= cost;
  };
  server.removeAllListeners('connection');
  server.on('connection', (socket) => {
    if (used + cost > budget && clients >= CLIENTS_PER_PORT_MIN) {
      socket.on('error', () => {});
      // A graceful close would hold the descriptor while the rest of a burst is accepted.
      if (refusal !== '') socket.write(refusal);
      socket.destroy();
      return;
    }
    clients++;
    used += cost;
    socket.on('close', release);
    for (const listener of listeners) listener.call(server, socket);
  });
  return server;
}

/** Node raises the soft limit to the hard limit when it starts. */
function readOpenFilesLimit(): number {
  let limit: string | undefined;
  try {
    limit = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
  } catch {
    limit = spawnSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'latin1' }).stdout;
  }
  return Number(limit) || Number.POSITIVE_INFINITY;
}
