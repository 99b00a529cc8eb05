// A node answers peer handshakes as soon as it listens, before it has joined its Raft group.

import { expect, it } from 'vitest';
import { type Platform, systemPlatform } from '../../../../../src/store/platform/platform.js';
import { eventually, sleep } from '../../../../harness/waiting.js';
import { NodeGroup } from '../../replica/in-process-nodes.js';

/** Longer than another node waits between two attempts to connect. */
const STORING_MS = 600;

/** Persists peers slowly, and delays handshake replies until after the node's own handshake. */
function slowPlatform(): Platform {
  let hasStored = false;
  return {
    ...systemPlatform,
    async openKeyValue(directory) {
      const store = await systemPlatform.openKeyValue(directory);
      const put = store.put.bind(store);
      store.put = async (key, value) => {
        if (!hasStored && value.includes('node-2')) {
          hasStored = true;
          await sleep(STORING_MS);
        }
        return put(key, value);
      };
      return store;
    },
    memberNet(identity) {
      const net = systemPlatform.memberNet(identity);
      const listen = net.listen.bind(net);
      net.listen = (at, accept) =>
        listen(at, (connection, proof) => {
          const write = connection.write.bind(connection);
          const late = sleep(STORING_MS + 400);
          connection.write = (bytes) => {
            void late.then(() => write(bytes));
            return true;
          };
          accept(connection, proof);
        });
      return net;
    },
  };
}

it('two nodes form a cluster even if an early handshake reply arrives last', async () => {
  const group = await NodeGroup.start(2, [], (id) =>
    id === 'node-1' ? slowPlatform() : systemPlatform,
  );
  try {
    await eventually('one leads', () =>
      group.nodes.some(({ components }) => components.core.commitIndex > 0),
    );
    expect(await group.nodes[1]!.client.set('a', '1')).toBe('OK');
  } finally {
    await group.stop();
  }
});
