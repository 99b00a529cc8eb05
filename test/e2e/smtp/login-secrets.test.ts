// What a failed login costs its client, and what the node reveals of names and aliases.

import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { sendOne } from './client.js';
import { ListsRig, SECRET } from './lists-rig.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { emptyStore, removeStore, startSingleStore, storeClient, urlOf } from './store.js';

let store: Daemon;

beforeAll(async () => {
  store = await startSingleStore();
});
beforeEach(() => emptyStore(store));
afterAll(() => removeStore(store));

it("a disabled login's correct password is not counted, but its wrong ones are", async () => {
  const rig = await ListsRig.open(urlOf(store));
  const node = await rig.node({
    limits: [{ name: 'logins', of: 'failed-logins', by: 'client', max: 1, per: '1h' }],
  });
  const shop = await rig.smtp('logins add shop --senders any');
  const stopped = await rig.smtp('logins add stopped --senders any');
  await rig.smtp('logins disable stopped');
  expect(await rig.loginCode(node, 'stopped', stopped.password)).toBe(535);
  expect(await rig.loginCode(node, 'shop', shop.password)).toBe(235);
  expect(await rig.loginCode(node, 'stopped', 'wrong')).toBe(535);
  expect(await rig.loginCode(node, 'shop', shop.password)).toBe(421);
  expect(await rig.loginCode(node, 'stopped', stopped.password)).toBe(421);
});

it('a password in the place of the name reaches neither the log nor the store', async () => {
  const lines: LogLine[] = [];
  const yaml = testYaml({
    smtp: '{ hostname: mx.test, api: { port: 0 }, auth: { allow_without_tls: true } }',
    lists: `{ secret: ${SECRET} }`,
    limits: '[{ name: logins, of: failed-logins, by: user, max: 1, per: 1h }]',
  });
  const log = recordingLogger(lines);
  const node = await startNode({ id: 'mx', storeUrl: urlOf(store), nextHopPort: 1, yaml, log });
  onTestFinished(() => node.stop());
  const rig = await ListsRig.open(urlOf(store));
  const { password } = await rig.smtp('logins add shop --senders any');
  await node.service.lists.poll();
  await node.service.lists.poll();
  const response = await fetch(`http://127.0.0.1:${node.apiPort}/emails/a`, {
    headers: { authorization: `Bearer ${password}:shop` },
  });
  expect(response.status).toBe(403);
  const unknown = await sendOne(node.smtpPort, { login: [password, 'other'] });
  await sendOne(node.smtpPort, { login: ['SHOP', 'wrong'] });
  const known = await sendOne(node.smtpPort, { login: ['shop', 'other'] });
  // The lockout must not tell which name exists.
  for (const reply of [unknown, known]) expect(reply).toMatch(/^421 .*Limit for this user reached/);
  const failures = lines.filter(({ event }) => event === 'login failed');
  expect(failures.map(({ user }) => user)).toEqual(['(unknown)', '(unknown)', 'shop', 'shop']);
  const redis = storeClient(store);
  onTestFinished(() => redis.disconnect());
  expect(JSON.stringify([lines, await redis.keys('*')])).not.toContain(password);
});

it("the refusal of an alias does not quote its target's suppression", async () => {
  const rig = await ListsRig.open(urlOf(store));
  const aliases = [{ recipient: 'help@example.org', targets: 'ann@home.test' }];
  const { smtpPort } = await rig.node({ rewrite: { aliases } });
  await rig.smtp('suppressions add ann@home.test --reason ann@home.test-has-left');
  const replyFor = (to: string) => sendOne(smtpPort, { to: [to] });
  await expect.poll(() => replyFor('ann@home.test')).toMatch(/^550 .*has-left/);
  expect(await replyFor('help@example.org')).toMatch(/^550 [^@]*$/);
});
