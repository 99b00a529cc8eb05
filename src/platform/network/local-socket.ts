// Listens on a Unix socket. By default the socket is world-writable, so the directory's permissions
// control access.

import { once } from 'node:events';
import { lstatSync, unlinkSync } from 'node:fs';
import { connect, type Server } from 'node:net';
import { OperationalError } from '../../base/errors.js';
import { LISTEN_BACKLOG } from './listen.js';

const REASON_BY_ERRNO: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another process listens there, or a file has this name',
  // Node also reports EACCES for a missing directory.
  EACCES: 'its directory does not exist, or this user may not write to it',
  EROFS: 'its directory is read-only; under systemd, add it to ReadWritePaths',
};

/** Rejects with E_LISTEN. The socket of a process that was killed is replaced. */
export async function listenOnPath(
  server: Server,
  path: string,
  { isPublic = true } = {},
): Promise<void> {
  try {
    await listen(server, path, isPublic).catch(async (error: unknown) => {
      if (codeOf(error) !== 'EADDRINUSE' || !(await isStaleSocket(path))) throw error;
      unlinkSync(path);
      await listen(server, path, isPublic);
    });
  } catch (cause) {
    const reason = REASON_BY_ERRNO[codeOf(cause)] ?? (cause as Error).message;
    throw new OperationalError('E_LISTEN', `cannot listen on ${path}: ${reason}`, { cause });
  }
}

async function listen(server: Server, path: string, isPublic: boolean): Promise<void> {
  const access = { readableAll: isPublic, writableAll: isPublic };
  await once(server.listen({ path, ...access, backlog: LISTEN_BACKLOG }), 'listening');
}

async function isStaleSocket(path: string): Promise<boolean> {
  if (!lstatSync(path).isSocket()) return false;
  const socket = connect(path);
  try {
    await once(socket, 'connect');
    socket.destroy();
    return false;
  } catch (error) {
    return codeOf(error) === 'ECONNREFUSED';
  }
}

function codeOf(error: unknown): string {
  return String((error as { code?: unknown }).code ?? '');
}
