// Lua functions are replicated to all members. Endless functions and failed loads change no state.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { type Command, type Reply, RespClient } from '../../harness/resp-client.js';

let cluster: Cluster;
let clients: readonly RespClient[];
beforeAll(async () => {
  cluster = await Cluster.start(3);
  clients = await Promise.all(
    cluster.ports.map((port) => RespClient.connect('127.0.0.1', port, 60_000)),
  );
});
afterAll(async () => {
  for (const client of clients ?? []) client.close();
  await cluster?.stop();
});

const callOnAll = (command: Command): Promise<readonly Reply[]> =>
  Promise.all(clients.map((client) => client.call(command)));

it('an endless function or a failed library load changes nothing on any member', async () => {
  const [one, two, three] = clients as [RespClient, RespClient, RespClient];
  const functionSource = (name: string, body: string): string =>
    `redis.register_function('${name}', function(keys) ${body} end)`;
  const good = functionSource('good', "return redis.call('incr', keys[1])");
  // Each member runs 15 budgets. A loop of GET spends them in a third of an empty loop's CPU time.
  const endless = functionSource('endless', "while true do redis.call('get', keys[1]) end");
  await one.call(['FUNCTION', 'LOAD', `#!lua name=lib\n${good} ${endless}`]);
  expect(await two.call(['FCALL', 'good', '1', 'n'])).toBe(1);
  await two.call(['CONFIG', 'SET', 'busy-reply-threshold', '20']);
  const before = await callOnAll(['FUNCTION', 'DUMP']);
  const [digest] = await cluster.digests();

  await expect(three.call(['FCALL', 'endless', '1', 'n'])).rejects.toThrow(/was stopped/);
  for (const end of ['while true do end', 'error()', 'x = 1', 'not Lua']) {
    const code = `#!lua name=lib\n${functionSource('other', 'return 1')} ${end}`;
    await expect(two.call(['FUNCTION', 'LOAD', 'REPLACE', code])).rejects.toThrow(/^ERR Error/);
  }
  expect(new Set(await cluster.digests())).toEqual(new Set([digest]));
  expect(await callOnAll(['FUNCTION', 'DUMP'])).toEqual(before);
  expect(new Set(before).size).toBe(1);
  expect(await three.call(['FCALL', 'good', '1', 'n'])).toBe(2);
});
