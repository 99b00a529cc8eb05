// Doctor findings for queued mail that does not leave.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { backlogFindings } from '../../../../src/mail/diagnostics/backlog-findings.js';
import { mailFindings } from '../../../../src/mail/diagnostics/mail-findings.js';
import { readBacklog } from '../../../../src/mail/queue/backlog.js';
import { CensusTaker } from '../../../../src/mail/queue/census.js';
import { readOverview } from '../../../../src/mail/queue/destination-overview.js';
import { LastDeliveries } from '../../../../src/mail/queue/last-deliveries.js';
import { newQueueId } from '../../../../src/mail/queue/queue.js';
import { SERVERS, type TestServer } from '../../client/jobs/test-store.js';

const PREFIX = 'mail:';
const HOUR_MS = 3_600_000;

let server: TestServer;
beforeAll(async () => {
  server = await SERVERS[0]![1]();
});
afterAll(() => server.close());

async function findingTexts(): Promise<string[]> {
  return (await mailFindings(server.store, PREFIX)).map(({ what, advice }) => `${what}. ${advice}`);
}

/** `ms` is the time from now until the node counts as failed. */
async function registerNode(id: string, ms: number, facts = {}): Promise<void> {
  const record = `${Date.now() + ms} active start-1 ${JSON.stringify(facts)}`;
  await server.store.command('hset', `${PREFIX}{cluster}:nodes`, id, record);
}

it('when the last SMTP node has failed, doctor counts its leased mail and does not claim that others deliver it', async () => {
  const queue = new JobQueue(server.store, 'q', { prefix: PREFIX });
  for (let i = 0; i < 3; i++) await queue.enqueue({ payload: i });
  await queue.lease({ max: 1, leaseMs: 60_000 });
  // The lease holder is not a registered node, so it is assumed to deliver the other messages too.
  expect(await findingTexts()).toEqual([]);
  await registerNode('a', -1000);
  expect(await findingTexts()).toEqual([
    expect.stringMatching(/^3 messages in the mail queue, and no SMTP node in service/),
    expect.stringMatching(/^SMTP node a has failed/),
  ]);
  expect((await findingTexts())[1]).not.toContain('The other nodes deliver its mail');
  await registerNode('b', 60_000);
  expect(await findingTexts()).toEqual([
    expect.stringContaining('The other nodes deliver its mail'),
  ]);
  await registerNode('b', 60_000, { problems: ['its certificate has expired'] });
  expect((await findingTexts()).at(-1)).toMatch(/^SMTP node b: its certificate has expired\. Fix/);
  queue.close();
});

/** Adds messages that were accepted five hours ago. */
function addOldMail(queue: JobQueue, count: number, options: object): Promise<string[]> {
  const ids = Array.from({ length: count }, () => newQueueId(Date.now() - 5 * HOUR_MS));
  return Promise.all(ids.map((id) => queue.enqueue({ id, payload: 0, ...options })));
}

/** Adds `count` messages to each group. */
async function addDeferredMail(
  prefix: string,
  count: number,
  groups: string | string[],
  reason: string,
) {
  const queue = new JobQueue(server.store, 'q', { prefix });
  const ids = await Promise.all(
    [groups].flat().map((group) => addOldMail(queue, count, { group })),
  );
  for (let left = ids.flat().length; left > 0;) {
    const jobs = await queue.lease({ max: Math.min(left, 1_000), leaseMs: 60_000 });
    await Promise.all(jobs.map((job) => queue.nack(job, { reason, delayMs: HOUR_MS })));
    left -= jobs.length;
  }
  queue.close();
}

const SMARTHOST = '>relay.test:587';
const DENIED = '454 4.7.1 Relay access denied';
const TYPO = '450 4.1.2 Domain not found';
const FIRST_START = 'no host since the first start';
let queueCount = 0;

// These deliveries are those of a released node, which keeps no figures.
it.each([
  ['stalled', SMARTHOST, '450 Not now', SMARTHOST, 6],
  ['stalled', SMARTHOST, DENIED, SMARTHOST, 4],
  ['stalled', SMARTHOST, '452 4.2.2 Account over quota', SMARTHOST, 6],
  ['stalled', SMARTHOST, DENIED, '>10.0.0.5:25', 0],
  ['stalled', SMARTHOST, DENIED, FIRST_START, 4],
  ['stalled', SMARTHOST, '450 4.1.8 <a@b.test>: Sender address rejected', SMARTHOST, 4],
  ['stalled', SMARTHOST, '452 4.3.1 Insufficient system storage', SMARTHOST, 4],
  ['stalled', '>[::1]:25', 'connect ECONNREFUSED', SMARTHOST, 0],
  ['stalled', '>lmtp:unix:/run/lmtp', '451 4.2.0 <user@a.test> Internal error', FIRST_START, 6],
  ['stalled', '>mx.a.test', 'delivery paused: mx.a.test:25: 421 4.7.0 Not now', 'b.test', 0],
  ['stalled', '>mx.a.test', 'connect ETIMEDOUT', FIRST_START, 6],
  ['stalled', '>mx.a.test', 'connect ETIMEDOUT', '>lmtp:unix:/run/lmtp', 0],
  ['waiting', SMARTHOST, '450 Not now', SMARTHOST, 4],
  ['waiting', SMARTHOST, TYPO, SMARTHOST, 6],
  ['waiting', SMARTHOST, 'delivery paused: 452 4.2.2 The inbox is out of space', SMARTHOST, 6],
  ['waiting', SMARTHOST, '451 4.7.1 Greylisted', SMARTHOST, 6],
  ['waiting', `@source@${SMARTHOST}`, DENIED, SMARTHOST, 0],
  ['waiting', '>mx.a.test', 'connect ETIMEDOUT', FIRST_START, 4],
  ['waiting', '>mx.a.test', 'connect ETIMEDOUT', 'b.test', 4],
  ['waiting', '>[ipv6:::1]', 'connect ETIMEDOUT', 'b.test', 0],
])(
  'mail is %s at %s after "%s", if %s took mail %i hours ago',
  async (state, group, reason, deliveredTo, hours) => {
    const prefix = `backlog${++queueCount}:`;
    await addDeferredMail(prefix, 20, group, reason);
    const deliveries = new LastDeliveries(server.store, prefix);
    if (deliveredTo === FIRST_START) deliveries.noteStart(Date.now() - hours * HOUR_MS);
    else deliveries.note(deliveredTo, Date.now() - hours * HOUR_MS);
    await deliveries.save();
    if (deliveredTo === FIRST_START) {
      // A restart must not hide an outage.
      deliveries.noteStart(Date.now());
      await deliveries.save();
    }
    const what = expect.stringMatching(`^20 messages ${state}.*last reply: ${reason}$`);
    expect(await backlogFindings(server.store, prefix)).toMatchObject([{ level: 'warning', what }]);
  },
);

it('a few stalled messages are counted exactly among many typos', async () => {
  await addDeferredMail('few:', 9, SMARTHOST, DENIED);
  await addDeferredMail('few:', 5_000, SMARTHOST, TYPO);
  const { old, stalled } = await readBacklog(server.store, 'few:');
  expect(old).toMatchObject({ count: 5_009 });
  expect(stalled.count).toBe(9);
});

it('held mail and waiting bounces are no backlog and hide none', async () => {
  const queue = new JobQueue(server.store, 'q', { prefix: 'held:' });
  const waiting = async () => (await readBacklog(server.store, 'held:')).waiting;
  await addOldMail(queue, 600, { held: true });
  await queue.enqueue({ id: newQueueId(Date.now()), payload: 0, delayMs: HOUR_MS });
  expect(await waiting()).toMatchObject({ count: 0, oldest: null });
  const [id] = await addOldMail(queue, 1, { delayMs: HOUR_MS });
  expect(await waiting()).toMatchObject({ count: 1, oldest: { id } });
  await addOldMail(queue, 600, {});
  expect(await waiting()).toMatchObject({ count: 601 });
  queue.close();
});

/** The store, and the commands that were sent through it. */
function watchedStore() {
  const calls: unknown[][] = [];
  const command: TestServer['store']['command'] = (...call) => {
    calls.push(call);
    return server.store.command(...call);
  };
  const scans = () => calls.filter(([name, key]) => name === 'hscan' && /:state$/.test(`${key}`));
  return { command, calls, scans };
}

it('an outage at many small destinations counts in full, and one node counts for all readers', async () => {
  const groups = Array.from({ length: 300 }, (_, at) => `>mx.company${at}.test`);
  await addDeferredMail('many:', 10, groups, '451 4.7.1 Try again later');
  const deliveries = new LastDeliveries(server.store, 'many:');
  deliveries.note('other.test', Date.now());
  await deliveries.save();
  const expected = { stalled: { count: 3_000 }, stalledDestinations: 300 };
  expect(await readBacklog(server.store, 'many:')).toMatchObject(expected);

  const first = watchedStore();
  const other = watchedStore();
  await new CensusTaker(first, 'many:').refresh();
  expect(Math.max(...first.calls.map((call) => call.length))).toBeLessThan(500);
  await new CensusTaker(other, 'many:').refresh();
  expect(await readBacklog(other, 'many:')).toMatchObject(expected);
  const { overview, total } = await readOverview(other, 'many:', 1);
  expect([total, overview]).toMatchObject([300, [{ waiting: 10, stalled: 10 }]]);
  expect(other.scans()).toEqual([]);

  const key = 'many:{q}:census:backlog';
  const saved = JSON.parse(String(await server.store.command('get', key)));
  await server.store.command('set', key, JSON.stringify({ ...saved, at: saved.at - HOUR_MS }));
  await addDeferredMail('many:', 1, SMARTHOST, DENIED);
  expect((await readBacklog(server.store, 'many:')).stalled.count).toBe(3_001);
});

it('a long queue is counted again only after it has changed', async () => {
  await addDeferredMail('idle:', 3_000, SMARTHOST, DENIED);
  const scansOfTurn = async (): Promise<number> => {
    const store = watchedStore();
    await server.store.command('del', 'idle:{q}:census:turn');
    await new CensusTaker(store, 'idle:').refresh();
    return store.scans().length;
  };
  expect(await scansOfTurn()).toBeGreaterThan(0);
  expect(await scansOfTurn()).toBe(0);
  expect((await readBacklog(server.store, 'idle:')).old.count).toBe(3_000);
  await addDeferredMail('idle:', 1, SMARTHOST, DENIED);
  expect(await scansOfTurn()).toBeGreaterThan(0);
  expect((await readBacklog(server.store, 'idle:')).old.count).toBe(3_001);
});
