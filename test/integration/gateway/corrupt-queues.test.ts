// Corrupt queues and invalid queue names.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
beforeAll(async () => {
  gateway = await startGateway();
});
afterAll(() => gateway.close());

it('lists healthy queues beside corrupt queues and invalid names', async () => {
  await gateway.call('POST', '/v1/queues/good/enqueue', { payload: 1 });
  for (const name of ['two words', '\x1b[2J', 'broken']) {
    gateway.group.foreign('SADD', 'helios:jobs:queues', name);
    gateway.group.applyNext();
  }
  gateway.group.foreign('SET', 'helios:jobs:{broken}:ready', 'x');
  gateway.group.applyNext();
  const { queues } = (await gateway.call('GET', '/v1/queues/')).body;
  expect(queues).toEqual(expect.arrayContaining(['good', '"two words"', '"\\u001b[2J"', 'broken']));
  const { body } = await gateway.call('GET', '/v1/queues/?stats=true');
  const found = body.queues as readonly { name: string; ready: number; problem?: string }[];
  const named = (name: string) => found.find((each) => each.name === name);
  expect(named('good')).toMatchObject({ ready: 1 });
  expect(named('good')).not.toHaveProperty('problem');
  expect(named('"\\u001b[2J"')).toMatchObject({ ready: 0, problem: expect.any(String) });
  expect(named('broken')!.problem).toContain('another program');
  expect((await gateway.call('GET', '/v1/limits')).status).toBe(200);
});
