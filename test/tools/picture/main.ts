// `npm run tool -- picture`: takes the manual's dashboard screenshot. Starts a cluster as `npm
// start` does, and captures it after a minute under load.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { sendOne } from '../../e2e/smtp/client.js';
import { openBrowser, openPage } from '../../harness/browser.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';

const FILE = join(REPOSITORY, 'docs/dashboard.png');
const SECONDS = 60;
const TURN_MS = 50;

async function load(port: number, until: AbortSignal): Promise<void> {
  const client = new Redis(port, '127.0.0.1');
  for (let turn = 0; !until.aborted; turn++) {
    const width = 12 + 8 * Math.sin(turn / 150 + port);
    const keys = Array.from({ length: width }, (_, i) => `session:${turn}:${i}`);
    await Promise.all(keys.map((key) => client.set(key, 'x'.repeat(200), 'EX', 3600)));
    await Promise.all([...keys, ...keys, ...keys].map((key) => client.get(key)));
    await sleep(TURN_MS);
  }
  client.disconnect();
}

/** Three queues; the jobs of one fail. */
async function work(page: string, until: AbortSignal): Promise<void> {
  const post = async (path: string, body: object): Promise<unknown> => {
    const answer = await fetch(`${page}v1/${path}`, { method: 'POST', body: JSON.stringify(body) });
    return answer.json();
  };
  for (let turn = 0; !until.aborted; turn++) {
    for (const queue of ['emails', 'invoices', 'webhooks']) {
      const jobs = Array.from({ length: 6 }, () => ({ payload: { turn }, max_retries: 1 }));
      await post(`queues/${queue}/enqueue_batch`, { jobs });
      const leased = (await post(`queues/${queue}/lease`, { max_jobs: 5 })) as {
        jobs: readonly { id: string; lease_id: string }[];
      };
      const fails = queue === 'webhooks' && turn % 40 === 0;
      for (const { id, lease_id } of leased.jobs) {
        await post(fails ? 'nack' : 'ack', { job_id: id, lease_id });
      }
    }
    await sleep(TURN_MS);
  }
}

/** Sends mail for two domains, which stays queued. */
async function sendMail(port: number): Promise<void> {
  for (let at = 0; at < 7; at++) {
    const to = [
      `${['ann', 'bob', 'eve'][at % 3]}@${at % 2 === 0 ? 'example.net' : 'shop.example'}`,
    ];
    await sendOne(port, { from: 'news@example.org', to });
    await sleep(at * 300);
  }
}

const directory = temporaryDirectory();
const launcher = spawn(
  process.execPath,
  [
    join(REPOSITORY, 'bin/helios-cluster'),
    '--ports-from=0',
    '--smtp=2',
    `--data-dir=${directory}/data`,
    // A closed port.
    '--next-hop=127.0.0.1:9',
  ],
  { stdio: ['ignore', 'pipe', 'inherit'] },
);
let output = '';
launcher.stdout.on('data', (chunk) => {
  output += String(chunk);
});
const browser = await openBrowser();
const done = new AbortController();
try {
  const address = await eventually(
    'the cluster is up',
    () => /Dashboard: (\S+)/.exec(output)?.[1] ?? null,
  );
  const ports = [...output.matchAll(/redis 127\.0\.0\.1:(\d+)/g)].map((match) => Number(match[1]));
  const [, smtpPort] = /smtp {2}127\.0\.0\.1:(\d+)/.exec(output) ?? [];
  const loads = [
    ...ports.map((port) => load(port, done.signal)),
    work(address, done.signal),
    sendMail(Number(smtpPort)),
  ];
  const { page } = await openPage(browser, address, {
    viewport: { width: 1180, height: 1568 },
  });
  await sleep(SECONDS * 1000);
  await page.screenshot({ path: FILE });
  done.abort();
  await Promise.all(loads);
  process.stdout.write(`${FILE}\n`);
} finally {
  done.abort();
  await browser.close();
  launcher.kill('SIGTERM');
  await once(launcher, 'exit');
  rmSync(directory, { recursive: true, force: true });
}
