// The clients of one site: they write keys, enqueue and process jobs, and send mail through the
// site's own SMTP node.

import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { JobQueue, JobWorker, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from '../../e2e/smtp/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { sleep } from '../../harness/waiting.js';
import type { Site } from './deployment.js';

export const WORK_KINDS = ['write', 'job', 'mail'] as const;
export type WorkKind = (typeof WORK_KINDS)[number];

/** The set that the writes add their names to. */
export const WRITTEN_KEY = 'written';
const PAUSE_MS = { write: 10, job: 40, mail: 100 } as const;

export interface AcknowledgedWork {
  readonly kind: WorkKind;
  readonly name: string;
  /** Unix time in ms. */
  readonly sentAt: number;
  readonly at: number;
}

export class SiteLoad {
  readonly acknowledged: AcknowledgedWork[] = [];
  /** The names of the jobs that this site's worker has run. */
  readonly processed: string[] = [];
  readonly redis: Redis;
  readonly #site: Site;
  readonly #store: Daemon;
  readonly #queue: JobQueue<string>;
  readonly #worker: JobWorker<string>;
  readonly #smtp: ChildProcess;
  #senders: Promise<void>[] = [];
  #isSending = true;

  constructor(site: Site, store: Daemon, nextHopPort: number) {
    this.#site = site;
    this.#store = store;
    this.redis = new Redis(store.port, '127.0.0.1').on('error', () => {});
    this.#queue = new JobQueue(new RedisJobStore(this.redis), 'drill');
    const options = { concurrency: 20, leaseMs: 5000, onError: () => {} };
    this.#worker = new JobWorker(
      this.#queue,
      async ({ payload }) => void this.processed.push(payload),
      options,
    );
    const yamlFile = `${store.dataDir}.smtp.yaml`;
    writeFileSync(
      yamlFile,
      testYaml({ queue: '{ lease: 10s, retry_schedule: [1s, 2s, 5s, 5s] }' }),
    );
    const storeUrl = `valkey://127.0.0.1:${store.port}`;
    this.#smtp = spawnNode({ id: site, storeUrl, nextHopPort }, yamlFile);
  }

  async start(): Promise<void> {
    const { smtp_port: smtpPort } = await registeredPorts(this.#site, this.#store);
    this.#senders = [
      this.#repeat('write', (name) => this.redis.sadd(WRITTEN_KEY, name)),
      this.#repeat('job', (name) => this.#queue.enqueue({ payload: name })),
      this.#repeat('mail', (name) => sendMail(smtpPort, name)),
    ];
  }

  /** True if `count` operations of each kind that were sent after `time` have been acknowledged. */
  hasProgressed(time: number, count: number): boolean {
    const later = this.acknowledged.filter(({ sentAt }) => sentAt > time);
    return WORK_KINDS.every((kind) => later.filter((each) => each.kind === kind).length >= count);
  }

  /** The worker and the SMTP node continue to drain the queues. */
  async stopSending(): Promise<void> {
    this.#isSending = false;
    await Promise.all(this.#senders);
  }

  async kill(): Promise<void> {
    this.#isSending = false;
    this.redis.disconnect();
    this.#worker.stop(0).catch(() => {});
    this.#queue.close();
    await endProcess(this.#smtp, 'SIGKILL');
  }

  async #repeat(kind: WorkKind, send: (name: string) => Promise<unknown>): Promise<void> {
    for (let number = 1; this.#isSending; number++) {
      const name = `${kind}-${this.#site}-${number}`;
      const sentAt = Date.now();
      try {
        await send(name);
        this.acknowledged.push({ kind, name, sentAt, at: Date.now() });
      } catch {
        // The operation was not acknowledged, so it may be lost.
      }
      await sleep(PAUSE_MS[kind]);
    }
  }
}

async function sendMail(port: number, name: string): Promise<void> {
  const client = SmtpClient.open(port);
  try {
    await client.reply();
    await client.say('EHLO drill.test');
    const body = `Subject: ${name}\r\n\r\nHello\r\n`;
    const reply = await client.message({ from: 'a@drill.test', to: [`${name}@ok.test`], body });
    if (!reply.startsWith('250')) throw new Error(reply);
  } finally {
    client.end();
  }
}
