// An application on the mail host. It writes keys and sends mail until the file RUN.stop exists,
// then checks that nothing acknowledged was lost. Usage: node load.mjs RUN

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectStore } from 'helios-atlas/store';
import { createTransport } from 'nodemailer';

const [run] = process.argv.slice(2);
const read = (name) => readFileSync(`helios-deploy/${name}`, 'utf8');

function connect(url, folder) {
  const [ca, cert, key] = ['ca.pem', 'client.pem', 'client.key'].map((name) =>
    read(`${folder}/${name}`),
  );
  return connectStore(url, { tls: { ca, cert, key }, connectTimeoutMs: 60_000 });
}

async function retry(action) {
  for (;;) {
    try {
      return await action();
    } catch (error) {
      console.log(`retrying: ${error.message}`);
      await sleep(200);
    }
  }
}

/** Ends with a success that began after the request to stop. */
async function repeat(name, pauseMs, action) {
  const result = { acknowledged: [], failed: 0 };
  for (let count = 0; ; count++) {
    const isLast = existsSync(`${run}.stop`);
    const id = `load:${run}:${count}`;
    try {
      await action(id);
      if (result.acknowledged.push(id) === 1) console.log(`started ${name}`);
      if (isLast) return result;
    } catch (error) {
      result.failed++;
      console.log(`${name}: ${error.message}`);
    }
    await sleep(pauseMs);
  }
}

const [url] = /valkeys:[^"]+/.exec(read('admin/profile.yaml'));
const admin = await connect(url, 'admin');
await retry(() => admin.command('ACL', 'SETUSER', 'load', 'on', '>load', '~load:*', '+@all'));
admin.close();
const store = await connect(url.replace(/\/\/.*@/, '//load:load@'), 'client-shop');
const smtp = createTransport({ host: '127.0.0.1', port: 25, pool: true, ignoreTLS: true });
const [writes, messages] = await Promise.all([
  repeat('writes', 40, (id) => store.command('SET', id, id)),
  repeat('messages', 400, (id) =>
    smtp.sendMail({ from: 'ann@example.org', to: 'bob@example.net', text: `<${id}>` }),
  ),
]);

// One key per command, because the cluster may be sharded.
const found = await retry(() =>
  Promise.all(writes.acknowledged.map((id) => store.command('EXISTS', id))),
);
const stored = found.filter((count) => Number(count) === 1).length;
await retry(() => {
  const mailbox = readdirSync('mailbox').map((name) => readFileSync(`mailbox/${name}`, 'utf8'));
  const missing = messages.acknowledged.filter(
    (id) => !mailbox.some((message) => message.includes(`<${id}>`)),
  );
  if (missing.length > 0) throw new Error(`not delivered: ${missing}`);
});
console.log(
  JSON.stringify({
    lostWrites: writes.acknowledged.length - stored,
    failedWrites: writes.failed,
    failedMessages: messages.failed,
  }),
);
store.close();
smtp.close();
