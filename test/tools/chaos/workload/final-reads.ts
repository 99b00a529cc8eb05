// Reads everything the epoch wrote at every node, as part of the history.

import type { Reply } from '../../../harness/resp-client.js';
import { RespClient } from '../../../harness/resp-client.js';
import type { ChaosNode } from '../cluster/chaos-node.js';
import { appends } from './families.js';
import type { KeyGroups } from './key-groups.js';
import { perform, type WorkerContext } from './performer.js';
import type { Recorder } from './recorder.js';

const BATCH_SIZE = 50;

/** Returns the lists of the list transactions. Throws if a key cannot be read. */
export async function readEverything(
  nodes: readonly ChaosNode[],
  groups: KeyGroups,
  recorder: Recorder,
): Promise<Map<string, readonly string[]>> {
  const lists = new Map<string, readonly string[]>();
  const all = groups.all();
  for (const [i, node] of nodes.entries()) {
    const session = await RespClient.connect(node.host, node.port, 10_000);
    for (let at = 0; at < all.length; at += BATCH_SIZE) {
      const part = all.slice(at, at + BATCH_SIZE);
      const replies = await Promise.all(
        part.map(({ family, key }) => {
          const isTransaction = family === appends;
          const context: WorkerContext = {
            worker: -1 - i,
            node: node.id,
            session,
            recorder,
            isTransaction,
            settled: true,
          };
          return perform(context, family.finalRead(key));
        }),
      );
      part.forEach(({ family, key }, j) => {
        const reply = replies[j];
        if (reply === undefined)
          throw new Error(`${key} cannot be read at ${node.id} after healing`);
        if (family === appends) lists.set(key, shorter(lists.get(key), reply));
      });
    }
    session.close();
  }
  return lists;
}

/** Keeps the shorter list, because every node must have each acknowledged append. */
function shorter(known: readonly string[] | undefined, reply: Reply): readonly string[] {
  const list = reply as readonly string[];
  return known !== undefined && known.length <= list.length ? known : list;
}
