// Queue operations whose connection closes before the reply, as in a failover.

import { expect, it } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { InternalClient } from '../../../src/gateway/internal-client.js';
import { readLuaBinary } from '../../../src/platform/lua-binary.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { LuaInterpreter } from '../../../src/store/lua/lua-vm.js';
import { makeServer } from '../store/server/test-server.js';

class DisconnectingClient extends InternalClient {
  interruptions = 0;

  override call(
    ...command: Parameters<InternalClient['call']>
  ): ReturnType<InternalClient['call']> {
    const answer = super.call(...command);
    if (command[0] === 'evalsha' && this.interruptions++ % 2 === 0) this.disconnect();
    return answer;
  }
}

it('retries an operation after a disconnect and applies it exactly once', async () => {
  const { server } = makeServer([], systemClock, LuaInterpreter.of(readLuaBinary()));
  const client = new DisconnectingClient(server);
  const queue = new JobQueue(new RedisJobStore(client), 'q');
  await Promise.all(['a', 'b'].map((payload) => queue.enqueue({ payload })));
  const jobs = await queue.lease({ max: 10 });
  expect(jobs.map(({ payload }) => payload)).toEqual(['a', 'b']);
  expect(await Promise.all(jobs.map((job) => queue.ack(job)))).toEqual([true, true]);
  expect(client.interruptions).toBeGreaterThan(2);
  server.close();
});
