// Delivery slots and the history migrate with the mail queue when the store gets a second shard.

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { OutboundRig } from './outbound-rig.js';
import { removeStore, urlOf } from './store.js';

it('keeps the connection limit while the queue migrates to another shard', async () => {
  const start = () => startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  const [first, second] = await Promise.all([start(), start()]);
  const rig = await OutboundRig.open(urlOf(first));
  onTestFinished(async () => {
    await rig.close();
    await Promise.all([first, second].map(removeStore));
  });
  let resume = (_?: undefined): void => {};
  const migrated = new Promise<undefined>((resolve) => (resume = resolve));
  const hop = await rig.provider((verb, _, line) => {
    if (line.includes('<bad')) return '550 5.1.1 User unknown';
    return verb === '.' ? migrated : undefined;
  });
  await rig.start(`host: "${hop.address}"`, 'destination_concurrency: 2', 3);
  await rig.send(6, { to: ['ann@x.test', 'bad@x.test'] });
  await eventually('both slots are in use', () => hop.open === 2);
  expect((await at(first, 'shards', 'add', `127.0.0.1:${second.port}`)).code).toBe(0);
  expect((await at(first, 'shards', 'rebalance')).code).toBe(0);
  expect(await ask(second.port, `ZCARD helios:mail:{q}:slots:${hop.address}`)).toBe('2');
  resume();
  await rig.logged('sent', 12);
  expect([hop.peak, hop.received.length]).toEqual([2, 12]);
  const bounced = { to: 'bad@x.test', events: [{ type: 'accepted' }, { type: 'bounced' }] };
  expect((await http(first, 'GET', '/v1/mail/history?outcome=bounced')).body).toMatchObject({
    messages: Array(6).fill({ recipients: [bounced] }),
  });
}, 120_000);
