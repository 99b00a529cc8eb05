// Delivery status notifications (RFC 3461).

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { httpJson, startNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

let store: Daemon;
let sink: Sink;
let node: SmtpNode;

beforeAll(async () => {
  store = await startStore();
  let refusals = 0;
  sink = await startSink({
    rcpt: (address) => {
      if (address.startsWith('bad')) refuse(550, '5.1.1 no such user');
      if (address.startsWith('late') && refusals++ < 2) refuse(450, '4.2.0 not yet');
    },
  });
  const queue = '{ retry_schedule: [100ms, 100ms], delay_warning: 1ms, lease: 10s }';
  const yaml = testYaml({ queue });
  node = await startNode({ id: 'n', storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
});

afterAll(async () => {
  await node.stop();
  await sink.close();
  await removeStore(store);
});

it('sends one delay DSN, a success DSN on request, and none with NOTIFY=NEVER', async () => {
  const client = SmtpClient.open(node.smtpPort);
  await client.reply();
  expect(await client.say('EHLO client.test')).toMatch(/^250[ -]DSN\r$/m);
  const replies: string[] = [];
  for (const line of [
    'MAIL FROM:<me@x.test> RET=FULL ENVID=mine',
    'RCPT TO:<good@x.test> NOTIFY=SUCCESS,FAILURE',
    'RCPT TO:<silent@x.test>',
    'RCPT TO:<late@x.test>',
    'RCPT TO:<bad@x.test> ORCPT=rfc822;old@y.test',
    'RCPT TO:<bad2@x.test> NOTIFY=NEVER',
    'RCPT TO:<bad3@x.test> NOTIFY=DELAY',
  ]) {
    replies.push(await client.say(line));
  }
  expect(replies.join('')).toMatch(/^(?:250 .*\r\n){7}$/);
  await client.say('DATA');
  expect(await client.say('Subject: x\r\n\r\nthe text\r\n.')).toMatch(/^250 /);
  client.end();
  await sink.until(() => sink.received.some(({ to }) => to.includes('late@x.test')));
  await eventually('the queue is empty', async () => {
    const queue = await httpJson(node.httpPort, '/queue');
    return queue.pending === 0 && queue.leased === 0;
  });
  const notices = sink.received.filter(({ from }) => from === '');
  expect(notices.map(({ to }) => to)).toEqual([['me@x.test']]);
  const text = notices[0]?.text ?? '';
  const actions = [...text.matchAll(/^Final-Recipient: rfc822; (.*)\r\nAction: (.*)\r$/gm)];
  expect(actions.map(([, to, action]) => [to, action])).toEqual([
    ['bad@x.test', 'failed'],
    ['late@x.test', 'delayed'],
    ['good@x.test', 'relayed'],
  ]);
  expect(text).toMatch(/^Original-Envelope-Id: mine\r$/m);
  expect(text).toMatch(/^Original-Recipient: rfc822; old@y\.test\r$/m);
  expect(text).toContain('\r\n\r\nthe text\r\n');
});
