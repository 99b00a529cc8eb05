// A burst of calls to a script that the store does not know must not put its text in the log again
// and again.

import { createHash } from 'node:crypto';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Script } from '../../../../src/client/jobs/lua.js';
import { evaluate } from '../../../../src/client/jobs/store.js';
import { NodeGroup } from '../../store/replica/in-process-nodes.js';

const lua = "return redis.call('INCR', KEYS[1])";
const script = { lua, sha: createHash('sha1').update(lua).digest('hex') } as Script;
const CALLS = Array.from({ length: 100 }, (_, at) => at + 1);

it('sends the text once for each burst, and keeps the order of the calls', async () => {
  const group = await NodeGroup.start(1);
  onTestFinished(() => group.stop());
  const { client } = group.nodes[0]!;
  const call = vi.spyOn(client, 'call');
  for (const key of ['first', 'second']) {
    await client.script('FLUSH');
    call.mockClear();
    expect(await Promise.all(CALLS.map(() => evaluate(client, script, [key], [])))).toEqual(CALLS);
    expect(call.mock.calls.filter(([name]) => name === 'eval')).toHaveLength(1);
  }
});

it('also sends the text to a second shard that lacks it', async () => {
  const groups = await Promise.all([NodeGroup.start(1), NodeGroup.start(1)]);
  for (const group of groups) onTestFinished(() => group.stop());
  const router: Parameters<typeof evaluate>[0] = {
    call: (name, ...args) => groups[Number(args[2])]!.nodes[0]!.client.call(name, ...args),
  };
  const calls = ['0', '1', '0', '1'].map((key) => evaluate(router, script, [key], []));
  expect(await Promise.all(calls)).toEqual([1, 1, 2, 2]);
});
