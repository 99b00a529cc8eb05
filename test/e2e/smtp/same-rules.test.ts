// A user is the same user, under the same rules, on every path. Each rule runs on each route with
// each kind of server, and must give the same replies.

import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { HistoryPage } from '../../../src/mail/history/history-types.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, type MessageOptions, queueIdOf, SmtpClient } from './client.js';
import { MailPath, ROUTES, SERVERS } from './paths.js';
import { loginCommand } from './server-rules.js';
import { emptyStore, removeStore, startStore } from './store.js';

interface Rule {
  /** Default: none. */
  readonly limits?: readonly object[] | 'default';
  /** Calls `path.failOver()` between building up a session's state and relying on it. */
  readonly run: (path: MailPath) => Promise<string[]>;
  /** The beginning of each result. */
  readonly results: readonly string[];
}

const QUEUED = '250 2.0.0 Ok: queued as';
const TOO_MANY_OPEN = '421 4.7.0 Limit for 127.0.0.1 reached (2 open connections)';

/** Sends a message from ann to another domain, and leaves the session ready for the next. */
async function send(client: SmtpClient, options: MessageOptions = {}): Promise<string> {
  const reply = await client.message({ from: 'ann@ours.test', ...options });
  await client.say('RSET');
  return reply;
}

function times<T>(count: number, work: () => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, work));
}

const RULES: Record<string, Rule> = {
  'only a user may relay': {
    async run(path) {
      const anonymous = await path.connect();
      const ann = await path.connectAsAnn();
      const wrong = await path.logIn(anonymous, 'wrong');
      await path.failOver();
      const local = await send(anonymous, { to: ['bob@ours.test'] });
      return [wrong, await send(anonymous), local, await send(ann)];
    },
    results: ['535 5.7.8', '554 5.7.1 Relay access denied', QUEUED, QUEUED],
  },
  'a user may send only from her own addresses': {
    async run(path) {
      const ann = await path.connectAsAnn();
      await path.failOver();
      const sendAs = (author: string) => send(ann, { body: `From: ${author}\r\n\r\nx\r\n` });
      return [
        await send(ann, { from: 'ann+shop@ours.test' }),
        await send(ann, { from: 'bob@ours.test' }),
        await sendAs('Ann <ann@ours.test>'),
        await sendAs('Bob <bob@ours.test>'),
        await sendAs('<ann@ours.test> <bob@ours.test>'),
      ];
    },
    results: [
      QUEUED,
      '553 5.7.1 Sender address rejected: not owned by user ann',
      QUEUED,
      '550 5.7.1 Sender address rejected: From: bob@ours.test is not owned by user ann',
      '550 5.7.1 Sender address rejected: From: bob@ours.test is not owned by user ann',
    ],
  },
  'a disabled, removed or changed login ends its sessions': {
    async run(path) {
      const clients: SmtpClient[] = [];
      for (const name of ['kept', 'disabled', 'removed', 'rotated']) {
        const { password } = await path.cli<{ password: string }>(
          `smtp logins add ${name} --senders any`,
        );
        clients.push(await path.connect());
        expect(await clients.at(-1)!.say(loginCommand(name, password))).toMatch(/^235 /);
      }
      await path.cli('smtp logins disable disabled');
      await path.cli('smtp logins remove removed');
      await path.cli('smtp logins rotate rotated --overlap 0');
      await path.failOver();
      return Promise.all(clients.map((client) => client.message()));
    },
    results: [QUEUED, ...Array(3).fill('421 4.7.0 This login was disabled or changed')],
  },
  'a login takes its connection out of the default limit': {
    limits: 'default',
    async run(path) {
      const clients = await times(3, () => path.connect());
      await path.failOver();
      const logins = await Promise.all(clients.slice(1).map((client) => path.logIn(client)));
      const greetings = new Set(await times(99, () => path.greeting()));
      return [...logins, ...greetings, await path.greeting()];
    },
    results: ['235', '235', '220', '421 4.7.0 Limit for 127.0.0.1 reached (100 connections'],
  },
  'a configured limit counts each connection once': {
    limits: [{ name: 'ip', of: 'connections', by: 'client', max: 2, per: '1h' }],
    async run(path) {
      const ann = await path.connectAsAnn();
      await path.failOver();
      return [await send(ann), await path.greeting(), await path.greeting()];
    },
    results: [QUEUED, '220', '421 4.7.0 Limit for 127.0.0.1 reached (2 connections'],
  },
  'a connection counts as open until it closes': {
    limits: [{ name: 'open', of: 'open-connections', by: 'client', max: 2 }],
    async run(path) {
      const ann = await path.connectAsAnn();
      const other = await path.connectAsAnn();
      const before = await path.greeting();
      await path.failOver();
      const results = [before, await send(ann), await send(other), await path.greeting()];
      ann.end();
      await eventually('her slot is free', async () => (await path.greeting()).startsWith('220'));
      return results;
    },
    results: [TOO_MANY_OPEN, QUEUED, QUEUED, TOO_MANY_OPEN],
  },
  'failed logins are limited, and valid ones do not count': {
    limits: [
      { name: 'logins', of: 'failed-logins', by: 'client', max: 2, per: '1h', lockout: '2h' },
    ],
    async run(path) {
      await times(6, () => path.connectAsAnn());
      const clients = await times(4, () => path.connect());
      const first = await path.logIn(clients[0]!, 'guess');
      await path.failOver();
      const guesses = clients.slice(1).map((client, at) => path.logIn(client, `guess-${at}`));
      return [first, ...(await Promise.all(guesses)).sort(), await path.logIn(clients[0]!)];
    },
    results: ['535', '421 4.7.0 Limit', '421 4.7.0 Limit', '535', '421 4.7.0 Limit'],
  },
  'messages count for the user, once': {
    limits: [{ name: 'mails', of: 'messages', by: 'user', max: 2, per: '1h' }],
    async run(path) {
      const ann = await path.connectAsAnn();
      await ann.say('MAIL FROM:<ann@ours.test>');
      await path.failOver();
      await ann.say('RSET');
      return [await send(ann), await send(ann)];
    },
    results: [QUEUED, '450 4.7.1 Limit for ann reached (2 messages'],
  },
  'recipients count for the user, once': {
    limits: [{ name: 'to', of: 'recipients', by: 'user', max: 2, per: '1h' }],
    async run(path) {
      const ann = await path.connectAsAnn();
      await ann.pipeline(['MAIL FROM:<ann@ours.test>', 'RCPT TO:<a@far.test>']);
      await path.failOver();
      return ann.pipeline(['RCPT TO:<b@far.test>', 'RCPT TO:<c@far.test>']);
    },
    results: ['250', '450 4.7.1 Limit for ann reached (2 recipients'],
  },
  'bytes count for the user': {
    limits: [{ name: 'volume', of: 'bytes', by: 'user', max: 5_000, per: '24h' }],
    async run(path) {
      const ann = await path.connectAsAnn();
      const first = await send(ann, { body: largeMessage(3_000) });
      await path.failOver();
      return [first, await send(ann, { body: largeMessage(3_000) }), await send(ann)];
    },
    results: [QUEUED, '452 4.7.1 Limit for ann reached (5000 bytes', QUEUED],
  },
  'a message must not exceed the size limit': {
    async run(path) {
      const ann = await path.connectAsAnn();
      await path.failOver();
      return [
        await ann.say('MAIL FROM:<ann@ours.test> SIZE=10001'),
        await send(ann, { body: largeMessage(11_000) }),
        await send(ann, { body: largeMessage(9_900) }),
      ];
    },
    results: ['552 5.3.4', '552 5.3.4 Message is larger than the limit of 10000 bytes', QUEUED],
  },
  'the header, the log and the history show the login': {
    async run(path) {
      const ann = await path.connectAsAnn();
      await path.failOver();
      const id = queueIdOf(await send(ann));
      const { text } = await eventually('the message arrives', () => path.sink.received[0] ?? null);
      const { user } = await eventually(
        'the history has the message',
        async () => (await path.cli<HistoryPage>('queue history')).messages[0] ?? null,
      );
      return [
        /with \w+ id/.exec(text)?.[0] ?? text,
        `log: ${path.log.find((line) => line.event === 'accepted' && line.id === id)?.user}.`,
        `history: ${user}.`,
      ];
    },
    results: ['with ESMTPSA id', 'log: ann.', 'history: ann.'],
  },
  'AUTH needs STARTTLS, and REQUIRETLS is refused': {
    async run(path) {
      const ann = await path.connectAsAnn();
      const plain = SmtpClient.open(path.port);
      await plain.reply();
      await plain.say('EHLO client.test');
      await path.failOver();
      const early = [await path.logIn(plain), await plain.say('NOSUCH')];
      plain.end();
      return [...early, await ann.say('MAIL FROM:<ann@ours.test> requiretls'), await send(ann)];
    },
    results: ['530 5.7.0 Must issue a STARTTLS', '500', '555 5.5.4 REQUIRETLS', QUEUED],
  },
};

let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
beforeEach(() => emptyStore(store));
afterAll(() => removeStore(store));

const PATHS = ROUTES.flatMap((route) => SERVERS.map((server) => [route, server] as const));

describe.each(Object.entries(RULES))('%s', (_, { limits = [], run, results }) => {
  it.each(PATHS)('%s, %s', async (route, server) => {
    const plan = { route, server, limits: limits === 'default' ? undefined : limits };
    const seen = await run(await MailPath.open(store, plan));
    expect(seen.map((text, at) => text.slice(0, results[at]?.length))).toEqual(results);
  });
});
