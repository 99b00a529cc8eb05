// Many clients call a script that never ends.

import { expect, onTestFinished, test } from 'vitest';
import { sha1Hex } from '../../../src/store/base/sha1.js';
import { Cluster } from '../../harness/cluster.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { doctorReports } from '../cli/run-cli.js';

const SCRIPT =
  "while redis.call('exists', KEYS[1]) == 1 do end return redis.call('set', KEYS[1], 1)";

test('the script is suspended and reported, until the budget is raised', async () => {
  const cluster = await Cluster.start(3, ['-lua-time-limit=1000', '-write-timeout=60s']);
  onTestFinished(() => cluster.stop());
  const leader = await cluster.leader();
  const { port } = cluster.others(leader)[0]!;
  await ask(port, 'SET lock 1');
  const call = async (): Promise<string> => {
    const client = await RespClient.connect('127.0.0.1', port, 60_000);
    return client
      .call(['EVAL', SCRIPT, '1', 'lock'])
      .then(String, String)
      .finally(() => client.close());
  };
  const replies = await Promise.all(Array.from({ length: 50 }, call));
  // On a slow machine, a call can outlast the first suspension.
  const stopped = replies.filter((reply) => reply.includes('was stopped')).length;
  expect(stopped).toBeOneOf([2, 3, 4]);
  expect(replies.filter((reply) => reply.includes('is suspended'))).toHaveLength(50 - stopped);
  await doctorReports(
    port,
    1,
    new RegExp(`script ${sha1Hex(SCRIPT)} .* on the key lock are suspended`),
  );
  await doctorReports(port, 1, new RegExp(`script ${sha1Hex(SCRIPT)} of user default .* stopped`));
  await leader.prints(sha1Hex(SCRIPT));
  await ask(port, 'DEL lock');
  await ask(port, 'CONFIG SET busy-reply-threshold 1001');
  expect(await call()).toBe('OK');
  expect(new Set(await cluster.digests()).size).toBe(1);
}, 120_000);
