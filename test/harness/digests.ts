// Compares the data of several servers. Expiry of a key is an entry of the log like any other and
// can happen at any moment, so digests are comparable only at the same index.

import { parseInfo } from '../../src/base/protocol/info-reply.js';
import { RespClient } from './resp-client.js';
import { eventually } from './waiting.js';

interface Address {
  readonly host: string;
  readonly port: number;
}

interface Sample {
  readonly digest: string;
  readonly applied: string;
  readonly last: string;
}

const REPLY_MS_MAX = 5000;

/** The digest and its log index. A transaction runs at a single index. */
async function sample({ host, port }: Address): Promise<Sample> {
  const client = await RespClient.connect(host, port, REPLY_MS_MAX);
  try {
    const replies = await client.transaction([
      ['INFO', 'raft'],
      ['DEBUG', 'DIGEST'],
    ]);
    const { raft_applied_index, raft_last_log_index } = parseInfo(String(replies![0]));
    return {
      digest: String(replies![1]),
      applied: raft_applied_index!,
      last: raft_last_log_index!,
    };
  } finally {
    client.close();
  }
}

/** Waits until all servers have applied their logs, and returns each DEBUG DIGEST at that index. */
export function digestsOfOneIndex(servers: readonly Address[], ms?: number): Promise<string[]> {
  const compare = async (): Promise<string[] | null> => {
    const samples = await Promise.all(servers.map(sample));
    const indexes = new Set(samples.flatMap(({ applied, last }) => [applied, last]));
    return indexes.size === 1 ? samples.map(({ digest }) => digest) : null;
  };
  return eventually('all members have applied the same index', compare, ms);
}
