// Membership changes as an operator makes them, at any node. Each is requested until the list of
// members shows it, since replies are lost when nodes are killed meanwhile.

import type { Rng } from '../../../../src/store/base/rng.js';
import { RespClient, ServerError } from '../../../harness/resp-client.js';
import { sleep } from '../../../harness/waiting.js';
import type { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';

/** Longer than a node waits for the leader's answer. */
const ANSWER_MS_MAX = 40_000;
const CHANGE_MS_MAX = 180_000;
/** Errors after which the request is repeated. */
const TEMPORARY_ERRORS =
  /in progress|ask again|retry|CLUSTERDOWN|LOADING|does not answer|did not answer|no leader|nothing answers|already|not a member|caught up|cannot be reached/i;

export interface Change {
  readonly command: readonly string[];
  /** True if the members are as the change intends. */
  done(roles: ReadonlyMap<string, string>): boolean;
}

export function addPeerChange(node: ChaosNode): Change {
  return {
    command: ['RAFT.ADDPEER', node.id, node.raftAddress],
    done: (roles) => ['voter', 'leader'].includes(roles.get(node.id) ?? ''),
  };
}

export function removePeerChange(node: ChaosNode): Change {
  return { command: ['RAFT.REMOVEPEER', node.id], done: (roles) => !roles.has(node.id) };
}

async function callWithLongTimeout(node: ChaosNode, command: readonly string[]): Promise<unknown> {
  const session = await RespClient.connect(node.host, node.port, ANSWER_MS_MAX);
  try {
    return await session.call(command);
  } finally {
    session.close();
  }
}

/** The role of each member by id, from `RAFT.LISTPEERS`. */
async function rolesAt(node: ChaosNode): Promise<Map<string, string>> {
  const lines = (await node.ask('RAFT.LISTPEERS')) as readonly string[];
  return new Map(
    lines.map((line) => {
      const fields = new Map(line.split(' ').map((part) => part.split('=') as [string, string]));
      return [fields.get('id')!, fields.get('role')!];
    }),
  );
}

/** Requests the change until it is made. Returns the number of requests. Throws after 3 minutes. */
export async function applyChange(
  cluster: ChaosCluster,
  change: Change,
  rng: Rng,
): Promise<number> {
  const until = performance.now() + CHANGE_MS_MAX;
  let asked = 0;
  let accepted = false;
  let last = 'no reply';
  while (performance.now() < until) {
    try {
      const leader = await cluster.leader(60_000);
      if (change.done(await rolesAt(leader))) return asked;
      if (!accepted) {
        const { running } = cluster;
        const node = running[rng.below(running.length)] ?? leader;
        asked++;
        last = String(await callWithLongTimeout(node, change.command));
        accepted = true;
      }
    } catch (error) {
      last = (error as Error).message;
      if (error instanceof ServerError && !TEMPORARY_ERRORS.test(last)) throw error;
    }
    await sleep(50);
  }
  throw new Error(`${change.command.join(' ')} failed: ${last}`);
}
