// The mail queue and job subcommands, run against the store and against an SMTP node's HTTP port.
// The node's next hop refuses mail at first.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { MailEntry, MailList } from '../../../src/mail/queue/mail-entry.js';
import { queueIdOf, sendOne } from '../../e2e/smtp/client.js';
import { refuse, type Sink, startSink } from '../../e2e/smtp/next-hop.js';
import { type LogLine, recordingLogger, startNode, testYaml } from '../../e2e/smtp/node.js';
import { urlOf } from '../../e2e/smtp/store.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, jsonAt } from './run-cli.js';

const BODY =
  'Message-ID: <1@x>\r\nDate: now\r\nFrom: me@x\r\nSubject: hello\r\n\r\nis for nobody else\r\n';

/** Sets the title of a terminal, its colour, and the direction of text. */
const CONTROL_TEXT = '\x1b]0;title\x07\u009b31m\u202etxet';
const ESCAPED = '\\x1b]0;title\\x07\\u009b31m\\u202etxet';

/** `member` returns any member of the cluster. */
export function queueTests(member: () => Daemon): void {
  describe('queue', () => {
    let node: SmtpNode;
    let sink: Sink;
    let sinkAccepts = false;
    let refusal = '4.2.1 come back later';
    let ids: string[];
    const lines: LogLine[] = [];

    beforeAll(async () => {
      sink = await startSink({
        rcpt: () => void (sinkAccepts || refuse(450, refusal)),
      });
      const yaml = testYaml({
        queue: '{ retry_schedule: [1h] }',
        metrics: '{ host: 127.0.0.1, token: secret }',
      });
      const plan = { id: 'mx', storeUrl: urlOf(member()), nextHopPort: sink.port, yaml };
      node = await startNode({ ...plan, log: recordingLogger(lines) });
      const to = ['a@one.example', 'b@two.example', 'c@two.example'];
      const sent = to.map((one) => sendOne(node.smtpPort, { to: [one], body: BODY }));
      ids = (await Promise.all(sent)).map(queueIdOf);
      await eventually(
        'all are deferred',
        async () => (await list('--state', 'deferred')).total === 3,
      );
    });

    afterAll(async () => {
      await node.stop();
      await sink.close();
    });

    const list = (...args: string[]): Promise<MailList> =>
      jsonAt<MailList>(member(), 'queue', 'list', ...args);
    const http = (path: string, method = 'GET', password = 'secret'): Promise<Response> =>
      fetch(`http://127.0.0.1:${node.httpPort}/queue/${path}`, {
        method,
        headers: { authorization: `Basic ${Buffer.from(`:${password}`).toString('base64')}` },
      });

    it('lists messages with the last reply, by state, recipient and age', async () => {
      const { out } = await at(member(), 'queue');
      expect(out).toMatch(
        new RegExp(
          `^${ids[0]} {2}deferred after 1 attempt, next in \\d+ (h|min)( \\d+ (min|s))?$`,
          'm',
        ),
      );
      expect(out).toMatch(/^ {4}<sender@example\.org> to a@one\.example, \d+ B, [\d mins]+ old$/m);
      expect(out).toMatch(/450 4\.2\.1 come back later/);
      expect(out).toMatch(/^3 messages: 3 deferred\.$/m);
      const filtered = await list('--to', 'two.example', '--from', 'sender@example.org');
      expect(filtered.messages.map(({ id }) => id).sort()).toEqual(ids.slice(1).sort());
      expect((await at(member(), 'queue', 'list', '--older', '1h')).out).toBe('No messages.');
      expect((await at(member(), 'queue', 'list', '--state', 'late')).code).toBe(2);
    });

    it('counts messages by domain and age', async () => {
      const { out } = await at(member(), 'queue', 'summary');
      const [heading, ...rows] = out.split('\n');
      expect(heading).toMatch(/^DOMAIN +TOTAL +5 +10 .* 1280\+$/);
      expect(rows.map((row) => row.split(/ +/).slice(0, 3))).toEqual([
        ['two.example', '2', '2'],
        ['one.example', '1', '1'],
      ]);
    });

    it('shows a single message', async () => {
      const { out } = await at(member(), 'queue', 'show', ids[0]!);
      expect(out).toMatch(/^Recipients +<a@one\.example>$/m);
      expect(out).toMatch(/^Subject: hello$/m);
      expect(out).not.toContain('nobody');
      const fullMessage = await at(member(), 'queue', 'cat', ids[0]!);
      expect(fullMessage.out).toContain(BODY.trim());
      expect((await at(member(), 'queue', 'show', '--queued', ids[0]!)).code).toBe(0);
      const missing = await at(member(), 'queue', 'show', 'x');
      expect(missing).toMatchObject({
        code: 1,
        error: expect.stringMatching(/x is not in the queue/),
      });
    });

    it("escapes a server's reply in a pipe too", async () => {
      const usual = refusal;
      refusal = '4.2.1 \u202etxet';
      const id = queueIdOf(await sendOne(node.smtpPort, { body: BODY }));
      await eventually(
        'it is deferred',
        async () => (await list('--state', 'deferred')).total === 4,
      );
      refusal = usual;
      for (const words of [['queue'], ['queue', 'show', id]]) {
        const { out } = await at(member(), ...words);
        expect(out).toContain('4.2.1 \\u202etxet');
        expect(out).not.toContain('\u202e');
      }
      expect((await at(member(), 'queue', 'delete', id)).code).toBe(0);
    });

    it('escapes untrusted text, except in stored bytes that go to a pipe', async () => {
      const body = `Subject: ${CONTROL_TEXT}\r\n\r\n${CONTROL_TEXT}\r\n`;
      const sent = await sendOne(node.smtpPort, { body: Buffer.from(body).toString('latin1') });
      const id = queueIdOf(sent);
      await eventually(
        'it is deferred',
        async () => (await list('--state', 'deferred')).total === 4,
      );
      const redis = new Redis(member().port, '127.0.0.1');
      const bytes = Buffer.concat([Buffer.from(CONTROL_TEXT), Buffer.from([0xff, 0x0a, 0x00])]);
      await redis.set('evil', bytes);
      const queue = new JobQueue(new RedisJobStore(redis), 'evil');
      await queue.enqueue({ payload: CONTROL_TEXT });
      for (const job of await queue.lease())
        await queue.nack(job, { reason: CONTROL_TEXT, dead: true });
      for (const words of [
        'queue',
        `queue show ${id}`,
        `queue cat ${id}`,
        'jobs dead evil',
        'get evil',
      ]) {
        const args = ['--port', String(member().port), ...words.split(' ')];
        const { out } = await cli(args, {}, true);
        expect(out).not.toMatch(/(?![\t\n])[\p{Cc}\u202e]/u);
        if (words !== 'queue') expect(out).toContain(ESCAPED);
        const piped = (await cli(args)).out;
        if (/^(?:queue cat|get) /.test(words)) expect(piped).toContain(CONTROL_TEXT);
        else expect(piped).not.toMatch(/(?![\t\n])[\p{Cc}\u202e]/u);
      }
      await redis.del('evil');
      await redis.srem('helios:jobs:queues', 'evil');
      redis.disconnect();
      expect((await at(member(), 'queue', 'delete', id)).code).toBe(0);
    });

    it('holds, moves and runs jobs, and deletes queues', async () => {
      const redis = new Redis(member().port, '127.0.0.1');
      const queue = new JobQueue(new RedisJobStore(redis), 'old');
      for (const id of ['a', 'b']) await queue.enqueue({ id, payload: id, delayMs: 60_000 });
      const jobs = (...words: string[]) => at(member(), 'jobs', ...words);
      expect((await jobs('hold', 'old', 'a')).out).toBe('1 job on hold.');
      expect((await jobs('move', 'old', 'new', '--state', 'held,delayed')).out).toBe(
        '2 jobs moved.',
      );
      expect((await jobs('run', 'new', 'b', 'x')).error).toMatch(
        /another state: x\n.*1 job to run now/,
      );
      expect((await jobs('stats', 'new')).out).toMatch(/^The oldest job has been waiting for/m);
      for (const name of ['old', 'new']) {
        expect((await jobs('drop', name)).out).toBe(`${name} was deleted.`);
      }
      expect((await jobs('drop', 'new')).code).toBe(1);
      redis.disconnect();
    });

    it('holds, releases, deletes and retries', async () => {
      const [held, deleted] = ids as [string, string];
      expect((await at(member(), 'queue', 'hold', held)).out).toBe('1 message on hold.');
      expect((await list('--state', 'hold')).messages.map(({ id }) => id)).toEqual([held]);
      const refused = await at(member(), 'queue', 'retry', held, 'x');
      expect(refused.code).toBe(1);
      expect(refused.error).toMatch(`${held} is hold\nhelios-cli: x is not in the queue`);
      expect((await at(member(), 'queue', 'delete', deleted)).out).toBe('1 message deleted.');
      expect((await at(member(), 'queue', 'delete')).error).toMatch(/which messages\?/);
      sinkAccepts = true;
      expect((await at(member(), 'queue', 'flush')).out).toBe('1 message to be delivered now.');
      await sink.until(() => sink.received.length === 1);
      expect((await at(member(), 'queue', 'release', '--all')).out).toBe('1 message released.');
      await sink.until(() => sink.received.length === 2);
      const delivered = sink.received.flatMap(({ to }) => to).sort();
      expect(delivered).toEqual(['a@one.example', 'c@two.example']);
      await eventually('the queue is empty', async () => (await list()).total === 0);
      await eventually('the deletion is in the mail log', () =>
        lines.some(({ event, id }) => event === 'removed' && id === deleted),
      );
    });

    it('works over HTTP with a password', async () => {
      sinkAccepts = false;
      const large = BODY + 'one of many lines\r\n'.repeat(10_000);
      const id = queueIdOf(await sendOne(node.smtpPort, { body: large }));
      const entry = async (): Promise<MailEntry> =>
        (await (await http(`messages/${id}`)).json()) as MailEntry;
      await eventually('it is deferred', async () => (await entry()).state === 'deferred');
      expect((await http('messages', 'GET', 'wrong')).status).toBe(401);
      const { messages } = (await (await http('messages?to=example.net')).json()) as MailList;
      expect(messages).toMatchObject([{ id, state: 'deferred', to: ['one@example.net'] }]);
      expect(await (await http(`messages/${id}/body`)).text()).toContain(large);
      expect(await (await http('summary')).json()).toMatchObject([
        { domain: 'example.net', total: 1 },
      ]);
      expect(await (await http(`messages/${id}/hold`, 'POST')).json()).toEqual({ changed: 1 });
      expect((await http(`messages/${id}/retry`, 'POST')).status).toBe(409);
      expect((await http('delete', 'POST')).status).toBe(400);
      const wrong = await http('messages?state=late&limit=x');
      expect(wrong.status).toBe(400);
      expect(await wrong.text()).toMatch(/^{"error":"state: .*deferred/);
      expect(await (await http('delete?state=hold', 'POST')).json()).toEqual({ changed: 1 });
      expect((await http(`messages/${id}`)).status).toBe(404);
    });
  });

  describe('jobs', () => {
    it('counts the jobs that a move by state has skipped', async () => {
      const redis = new Redis(member().port, '127.0.0.1');
      const open = (name: string) => new JobQueue(new RedisJobStore(redis), name);
      const source = open('old');
      const target = open('new');
      for (const id of ['a', 'b', 'c']) await source.enqueue({ id, payload: 'moving' });
      await target.enqueue({ id: 'b', payload: 'resident' });
      const { out } = await at(member(), 'jobs', 'move', 'old', 'new', '--state', 'ready');
      expect(out).toMatch(/^2 jobs moved\.\n1 job skipped: .* id is taken in the target\.$/);
      expect(await source.admin.ids('ready', {})).toEqual(['b']);
      await Promise.all([source.delete(), target.delete()]);
      redis.disconnect();
    });

    it('lists queues, and shows, replays and purges dead jobs', async () => {
      const redis = new Redis(member().port, '127.0.0.1');
      const queue = new JobQueue(new RedisJobStore(redis), 'letters');
      const ids = [await queue.enqueue({ payload: 1 }), await queue.enqueue({ payload: 2 })];
      for (const job of await queue.lease({ max: 2 })) {
        await queue.nack(job, { reason: 'no paper', dead: true });
      }
      expect((await at(member(), 'jobs')).out).toMatch(/^letters +0 +0 +0 +0 +2 +0$/m);
      expect((await at(member(), 'jobs', 'dead', 'letters')).out).toMatch(/ dead +1 .* no paper$/m);
      expect((await at(member(), 'jobs', 'replay', 'letters', ids[0]!)).out).toBe(
        '1 job runs again.',
      );
      expect((await at(member(), 'jobs', 'purge', 'letters')).out).toBe('1 dead job deleted.');
      expect((await at(member(), 'jobs', 'pause', 'letters')).out).toBe('OK');
      expect(await queue.lease({ max: 1 })).toEqual([]);
      expect((await at(member(), 'jobs', 'list')).out).toMatch(/^letters +1 .* paused$/m);
      const scheduleArgs = [
        'jobs',
        'schedule',
        'letters',
        'night',
        '{"to": "ann"}',
        '--cron',
        '0 3 * * *',
        '--skip-overlap',
      ];
      expect((await at(member(), ...scheduleArgs)).out).toMatch(/ due .*T03:00:00\.000Z\./);
      expect((await at(member(), 'jobs', 'schedules', 'letters')).out).toMatch(
        /^night +0 3 \* \* \* UTC .*T03:00:00\.000Z +nodes$/m,
      );
      expect(await queue.slots.all()).toMatchObject([{ plan: { overlap: 'skip' } }]);
      expect((await at(member(), 'jobs', 'unschedule', 'letters', 'night')).code).toBe(0);
      const kept = await queue.enqueue({ payload: 3, keepResult: true });
      expect((await at(member(), 'jobs', 'result', 'letters', kept)).out).toBe(
        'The job has not finished.',
      );
      const missing = await at(member(), 'jobs', 'stats', 'leters');
      expect(missing.error).toBe('helios-cli: there is no queue leters; there are letters');
      redis.disconnect();
    });
  });
}
