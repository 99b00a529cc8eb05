// ioredis resends unanswered commands, but passes errors to the application. A planned restart must
// therefore answer exactly the commands that it executes, even if the connection is never idle.

import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { appendNumber, auditNumbers, writeSteadily } from '../../harness/steady-writer.js';
import { eventually } from '../../harness/waiting.js';

it.each([1, 3])('a restart of one of %i nodes fails, loses and repeats no write', async (size) => {
  const cluster = await Cluster.start(size, [], { command: FAULT_DAEMON });
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  for (const node of cluster.daemons) expect(await injectFault(node, 'slow 30')).toBe(true);
  const leader = await cluster.leader();
  const client = new Redis(leader.port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => client.disconnect());
  const before = await client.client('ID');
  const stop = writeSteadily(300, (number) => appendNumber(client, 'numbers', number));
  await eventually('the client writes', async () => (await client.llen('numbers')) > 100);

  expect(await leader.end('SIGTERM')).toBe(0);
  await leader.start();

  const { sent, failed } = await stop();
  expect(failed).toEqual({});
  expect(await auditNumbers(client, 'numbers', sent)).toEqual({ lost: 0, repeated: 0 });
  expect(await client.client('ID')).not.toBe(before);
});
