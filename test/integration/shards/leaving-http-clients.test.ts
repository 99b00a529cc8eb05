// HTTP clients that leave while their request is forwarded leave no link at the other shard.

import { expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { allRoutes } from '../../../src/gateway/routes/all-routes.js';
import { mailRoutes } from '../../../src/mail/routes/mail-routes.js';
import { FREE_HTTP_PORT, http, httpPort } from '../../harness/http-api.js';
import { NAME, requestText, sendAndLeave } from '../../harness/leaving-client.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { addressOf, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';

/** Changes of the cluster itself would end the test. */
const ROUTES = allRoutes(mailRoutes()).filter(
  ({ method, path }) => method === 'GET' || !/cluster|shard|admin|auth|users/.test(path),
);
/** The links of the node's own clients, which all requests share. */
const SHARED_LINKS_MAX = 6;

it('closes the links that were opened for them', async () => {
  const nodes = new ShardNodes();
  onTestFinished(() => nodes.stop());
  const [first, second] = await Promise.all([
    nodes.start('first', {}, [FREE_HTTP_PORT]),
    nodes.start('second'),
  ]);
  const shard = await ask(first.port, `GROUPS ADD ${addressOf(second)}`);
  await eventually('the second shard has the slot', async () => {
    await ask(first.port, `GROUPS MOVE ${keySlot(NAME)} ${shard}`);
    return (await ask(second.port, `SET ${NAME} 1`)) === 'OK';
  });
  const clients = async (): Promise<number> =>
    Number((await infoAt(second.port, 'clients')).connected_clients);
  const before = await clients();
  const port = httpPort(first);
  for (const route of ROUTES) {
    for (const ms of [0, 1, 2, 4]) await sendAndLeave(port, requestText(route), ms);
  }
  const read = requestText(ROUTES.find(({ path }) => path.includes('/kv/'))!);
  for (let count = 0; count < 60; count++) await sendAndLeave(port, read, count % 3);
  expect((await http(first, 'PUT', `/api/v1/kv/${NAME}`, { value: 'stays' })).status).toBe(200);
  await expect.poll(clients, { timeout: 20_000 }).toBeLessThanOrEqual(before + SHARED_LINKS_MAX);
});
