// A mail campaign: one job per recipient, limited to 10 per second per domain, and a nightly report
// at 03:00. Several processes can run this at once and share the work.
// node examples/campaign.mjs [host:port of an SMTP server]

import { JobQueue, JobSchedule, JobWorker, RedisJobStore } from 'helios-atlas/jobs';
import { Redis } from 'ioredis';
import { createTransport } from 'nodemailer';

const [server = '127.0.0.1:2525'] = process.argv.slice(2);
const transport = createTransport(`smtp://${server}/?tls.rejectUnauthorized=false`);
const redis = new Redis(process.env.REDIS_URL ?? 'redis://127.0.0.1:6379');
const queue = new JobQueue(new RedisJobStore(redis), 'campaign');
await queue.admin.limit('groups', { rate: { capacity: 10, perSecond: 10 } });

const recipients = ['ann@example.org', 'bob@example.org', 'eve@example.net'];

let sent = 0;
queue.events.on('completed', () => console.log(`${++sent} of ${recipients.length} sent`));
await queue.events.ready();

const worker = new JobWorker(
  queue,
  async ({ payload }) => {
    const mail = { from: 'news@example.org', subject: 'News', text: 'Hello' };
    await transport.sendMail({ ...mail, to: String(payload) });
  },
  { concurrency: 50 },
);
// The idempotency key prevents a second message to the same recipient within a day.
await queue.enqueueAll(
  recipients.map((to) => ({ payload: to, group: to.split('@')[1], idempotencyKey: `news/${to}` })),
);
const night = { cron: '0 3 * * *', timeZone: 'Europe/Berlin' };
const reports = new JobSchedule(queue, 'report', night, { payload: 'boss@example.org' });

process.once('SIGTERM', async () => {
  reports.stop();
  await worker.stop();
  queue.close();
  redis.disconnect();
});
