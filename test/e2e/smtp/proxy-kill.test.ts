// Kills a node while clients are at every stage of an SMTP session (500 sessions with
// HELIOS_TEST_SCALE=10). `npm test` skips this; proxy.test.ts covers a single session.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SCALE } from '../../harness/scale.js';
import { largeMessage, queueIdOf, SmtpClient } from './client.js';
import { endProcess, spawnNode, testYaml } from './node.js';
import { nodesOf, startProxy, waitForNodes } from './proxy.js';
import { removeStore, startStore, storeClient, urlOf } from './store.js';

const SESSIONS = 50 * SCALE;
const BODY = largeMessage(21_600);

const STEPS: readonly [say: string, expected: RegExp][] = [
  ['EHLO client.test', /^250 /m],
  ['MAIL FROM:<a@b.test>', /^250 /],
  ['RCPT TO:<one@c.test>', /^250 /],
  ['RCPT TO:<two@c.test>', /^250 /],
  ['DATA', /^354 /],
];

/** Sends a message and resolves with its queue ID. Waits for `killed` before step `pauseAt`. */
async function runSession(
  port: number,
  pauseAt: number,
  onPaused: () => void,
  killed: Promise<void>,
) {
  const client = SmtpClient.open(port);
  const pause = async (step: number): Promise<void> => {
    if (step !== pauseAt) return;
    onPaused();
    await killed;
  };
  expect(await client.reply()).toMatch(/^220 /);
  for (const [step, [line, expected]] of STEPS.entries()) {
    await pause(step);
    expect(await client.say(line), line).toMatch(expected);
  }
  client.write(BODY.slice(0, 10_000));
  await pause(STEPS.length);
  client.write(BODY.slice(10_000));
  // These sessions do not pause, so the kill races with the node's final reply.
  if (pauseAt > STEPS.length) onPaused();
  const reply = await client.say('.');
  expect(reply).toMatch(/^250 /);
  expect(await client.say('QUIT')).toMatch(/^221 /);
  client.end();
  return queueIdOf(reply);
}

const TITLE = `no client notices that the node of its session is killed (${SESSIONS} sessions)`;

it.skipIf(SCALE === 1)(TITLE, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'helios-kill-'));
  const file = join(directory, 'node.yaml');
  writeFileSync(file, testYaml({ queue: '{ concurrency: 0, commit_timeout: 30s }' }));
  const store = await startStore();
  const plan = { storeUrl: urlOf(store), nextHopPort: 1 };
  const nodes = ['a', 'b', 'c'].map((id) => spawnNode({ ...plan, id }, file));
  const proxy = await startProxy(store, ['--nodes-balance=round-robin']);
  await waitForNodes(proxy, 3);

  let signalKilled = (): void => {};
  const killed = new Promise<void>((resolve) => {
    signalKilled = resolve;
  });
  let pausedCount = 0;
  let sessions: Promise<string>[] = [];
  await new Promise<void>((onAllPaused) => {
    const onPaused = (): void => {
      pausedCount += 1;
      if (pausedCount === SESSIONS) onAllPaused();
    };
    sessions = Array.from({ length: SESSIONS }, (_, at) =>
      runSession(proxy.smtpPort, at % (STEPS.length + 2), onPaused, killed),
    );
  });
  expect((await nodesOf(proxy)).find(({ id }) => id === 'b')?.sessions).toBeGreaterThan(5);
  await endProcess(nodes[1]!, 'SIGKILL');
  signalKilled();
  const ids = await Promise.all(sessions);
  const redis = storeClient(store);
  expect((await redis.hkeys('helios:mail:{q}:state')).sort()).toEqual(ids.sort());
  redis.disconnect();

  await proxy.stop();
  await Promise.all(nodes.map((node) => endProcess(node, 'SIGKILL')));
  await removeStore(store);
  rmSync(directory, { recursive: true });
});
