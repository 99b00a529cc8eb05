// The application under test: a sign-up queues a BullMQ job, whose worker sends a welcome message.

const { Queue, Worker } = require('bullmq');
const { Redis } = require('ioredis');
const { createTransport } = require('nodemailer');

exports.createApp = ({ redisUrl, smtpUrl }) => {
  const connection = new Redis(redisUrl, { maxRetriesPerRequest: null });
  const mailer = createTransport(smtpUrl);
  const sendWelcome = async ({ data: { to } }) => {
    await mailer.sendMail({
      from: 'shop@example.org',
      to,
      subject: 'Welcome',
      text: `Hello ${to}`,
    });
  };
  const queue = new Queue('welcome', { connection });
  const worker = new Worker('welcome', sendWelcome, { connection });
  return {
    signUp: (to) => queue.add('welcome', { to }, { attempts: 5, backoff: 500 }),
    async close() {
      await worker.close();
      await queue.close();
      await connection.quit();
    },
  };
};
