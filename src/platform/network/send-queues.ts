// Reads from Linux how much output of a TCP socket the peer has not acknowledged. Linux lets a
// program write again only when a third of the send buffer is free, which is over 1 MB. For a slow
// reader that takes minutes, during which only this number shows progress.

import { fstatSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { singleFlight } from '../../base/async/single-flight.js';

const TABLES = ['/proc/self/net/tcp', '/proc/self/net/tcp6'];
/** Columns of the tables. The first has the form `tx_queue:rx_queue`, in hexadecimal. */
const QUEUES_COLUMN = 4;
const INODE_COLUMN = 9;

/** The tables list all sockets of the host, so concurrent callers share one read. */
const sharedRead = singleFlight(readQueuesByInode);

/** Null on other systems, for a Unix socket, and for a closed one. Never rejects. */
export async function sendQueueBytes(fd: number): Promise<number | null> {
  try {
    const { ino } = fstatSync(fd);
    return (await sharedRead()).get(ino) ?? null;
  } catch {
    return null;
  }
}

async function readQueuesByInode(): Promise<ReadonlyMap<number, number>> {
  const queues = new Map<number, number>();
  for (const path of TABLES) {
    // A kernel without IPv6 lacks the second table.
    const table = await readFile(path, 'latin1').catch(() => '');
    for (const line of table.split('\n').slice(1, -1)) {
      const columns = line.trim().split(/ +/, INODE_COLUMN + 1);
      queues.set(Number(columns[INODE_COLUMN]), Number.parseInt(columns[QUEUES_COLUMN]!, 16));
    }
  }
  return queues;
}
