// A node with 512 MB and default settings survives clients that never stop writing, and restarts.
// Tests cannot create a cgroup, so they set the limit and read the peak resident memory.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask, type Command, RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const LIMIT_MB = 512;
const TIMEOUT_MS = 300_000;
/** The heap that bin/node-with-heap chooses in such a container. */
const env = { NODE_OPTIONS: '--max-old-space-size=384' };
const ALLOCATING_SCRIPT = `
  local text = string.rep('x', 20000)
  redis.call('DEL', 'nothing')
  while true do redis.call('RPUSH', 'list', text) end`;

function setCommandOfSize(bytes: number): (i: number) => Command {
  const value = 'x'.repeat(bytes);
  return (i) => ['SET', `key:${i}`, value];
}

const LOADS = [
  { name: 'SETs of 1 KB', pipeline: 1000, command: setCommandOfSize(1000) },
  { name: 'SETs of 20 KB', pipeline: 200, command: setCommandOfSize(20_000) },
  { name: 'SETs of 10 MB', pipeline: 4, command: setCommandOfSize(10_000_000) },
  {
    name: 'a growing list',
    pipeline: 100,
    command: () => ['RPUSH', 'list', ...Array<string>(100).fill('x'.repeat(100))],
  },
  {
    name: 'session hashes',
    pipeline: 1000,
    command: (i: number) => ['HSET', `session:${i}`, 'data', 'x'.repeat(200)],
  },
  { name: 'a greedy script', pipeline: 1, command: () => ['EVAL', ALLOCATING_SCRIPT, '0'] },
];

function peakMegabytes({ pid }: Daemon): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)![1]) / 1024);
}

describe.skipIf(process.platform !== 'linux')('a node with a 512 MB memory limit', () => {
  test.for(LOADS)(
    'stays below the limit under the load $name',
    { timeout: TIMEOUT_MS },
    async ({ pipeline, command }, { annotate }) => {
      const directory = temporaryDirectory();
      const node = await startAlone(join(directory, 'data'), [`-memory-limit=${LIMIT_MB}mb`], {
        env,
      });
      const client = await RespClient.connect('127.0.0.1', node.port, TIMEOUT_MS);
      onTestFinished(async () => {
        client.close();
        await node.kill();
        rmSync(directory, { recursive: true });
      });
      let refused = 0;
      const onError = ({ message }: Error): void => {
        expect(message).toMatch(/^OOM/);
        refused++;
      };
      for (let sent = 0; refused < 10 * pipeline;) {
        const send = () => client.call(command(sent++)).catch(onError);
        await Promise.all(Array.from({ length: pipeline }, send));
        expect(peakMegabytes(node)).toBeLessThan(LIMIT_MB);
      }
      const contents = async () =>
        `${await ask(node.port, 'DBSIZE')} ${await ask(node.port, 'LLEN list')}`;
      const before = await contents();
      const peak = peakMegabytes(node);

      await node.kill();
      await node.start();
      await eventually('the data is back', async () => (await contents()) === before, TIMEOUT_MS);
      await eventually(
        'a snapshot is written',
        async () => (await ask(node.port, 'SAVE', TIMEOUT_MS)) === 'OK',
        TIMEOUT_MS,
      );
      expect(await ask(node.port, 'FLUSHALL')).toBe('OK');
      expect(await ask(node.port, 'SET a 1')).toBe('OK');
      expect(peakMegabytes(node)).toBeLessThan(LIMIT_MB);
      await annotate(`peak: ${peak} MB, after the restart ${peakMegabytes(node)} MB`);
    },
  );
});
