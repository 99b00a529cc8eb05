// doctor's advice for greylisting in a store that has cache prefixes.

import { expect, onTestFinished, test } from 'vitest';
import { startNode, testYaml } from '../../e2e/smtp/node.js';
import { startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { at, jsonAt } from '../cli/run-cli.js';

test('doctor advises a cache prefix only for a greylist that no prefix covers', async () => {
  const store = await startAlone(temporaryDirectory(), ['-cache-prefixes=page:']);
  onTestFinished(async () => void (await store.kill()));
  const startMailNode = async (id: string, greylist: string): Promise<void> => {
    const storeUrl = `valkey://127.0.0.1:${store.port}`;
    const yaml = testYaml({ smtp: `{ greylist: ${greylist} }` });
    const node = await startNode({ id, storeUrl, nextHopPort: 1, yaml });
    onTestFinished(() => node.stop());
  };
  const advice = async (): Promise<string | undefined> => {
    const { out } = await at(store, '--json', 'doctor');
    const findings: { what: string; advice: string }[] = JSON.parse(out).findings;
    return findings.find(({ what }) => what.includes('greylist'))?.advice;
  };
  await startMailNode('outbound', '0');
  expect(await advice()).toBeUndefined();
  await startMailNode('inbound', '5m');
  await expect.poll(advice).toContain('key-rules set --cache "page: helios:mail:grey:"');

  await jsonAt(store, 'key-rules', 'set', '--cache', 'page: helios:mail:grey:');
  expect(await advice()).toBeUndefined();
  await ask(store.port, 'CONFIG SET cache-prefixes page: kept-prefixes helios:mail:');
  expect(await advice()).toBeUndefined();
  await jsonAt(store, 'key-rules', 'set', '--cache', '', '--kept', '');
  expect(await advice()).toBeUndefined();
});
