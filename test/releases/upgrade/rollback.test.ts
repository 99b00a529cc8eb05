// While `max_feature_level` holds, the previous release can read everything that this version
// writes: data directories, backups, the mail queue and job queues.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { featureLevelOf } from '../../../src/base/feature-levels.js';
import type * as Jobs from '../../../src/client/jobs/jobs.js';
import { SmtpReply } from '../../../src/mail/smtp-reply.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { largeMessage, SmtpClient, sendOne } from '../../e2e/smtp/client.js';
import { type Sink, startSink } from '../../e2e/smtp/next-hop.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { Cluster } from '../../harness/cluster.js';
import { startAlone } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import {
  hasRelease,
  jobsLibraryOf,
  PREVIOUS_RELEASE,
  releaseDirectory,
  versionOptions,
} from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { addressOf, keyIn } from '../../harness/shards.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { startMailNode } from './released-nodes.js';
import { readSampleData, writeSampleData } from './stored-data.js';

const OLD = releaseDirectory(PREVIOUS_RELEASE);
const CAP = `max_feature_level: ${featureLevelOf(PREVIOUS_RELEASE)}`;
const LISTS_SECRET = 'ab'.repeat(32);
const TEST_MS_MAX = 300_000;

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));
const STORE_CONFIG = join(directory, 'atlasd.yaml');
const MAIL_CONFIG = join(directory, 'smtp.yaml');
const BACKUPS = join(directory, 'backups');

function configure(settings: string): void {
  writeFileSync(STORE_CONFIG, `atlas: { ${settings} }\n`);
}

async function startShard(size: number): Promise<Cluster> {
  configure('');
  const flags = [`-config=${STORE_CONFIG}`, '-raft-election-timeout=1s'];
  const shard = await Cluster.start(size, flags, versionOptions(PREVIOUS_RELEASE));
  onTestFinished(() => shard.stop());
  await shard.ready();
  return shard;
}

async function switchTo(version: 'capped' | 'previous', ...shards: Cluster[]): Promise<void> {
  configure(version === 'capped' ? CAP : '');
  for (const shard of shards) {
    for (const member of shard.daemons) {
      await member.restartAs(versionOptions(version === 'capped' ? 'current' : PREVIOUS_RELEASE));
      await shard.ready();
    }
  }
}

/** Runs the helios-cli of a checkout, which must succeed. */
async function cli(checkout: string, at: Cluster, ...args: string[]): Promise<string> {
  const program = join(checkout, 'bin/helios-cli');
  const env = { LISTS_SECRET };
  const { code, output } = await run(program, ['-p', String(at.ports[0]), ...args], { env });
  expect(code, output).toBe(0);
  return output;
}

function connect(port: number): Redis {
  const client = new Redis({ port, protocol: 2 }).on('error', () => {});
  onTestFinished(() => client.disconnect());
  return client;
}

async function startMail(checkout: string, shard: Cluster, sink: Sink) {
  const settings = {
    store: { command_timeout: '10s' },
    smtp: { auth: { allow_without_tls: true } },
    queue: { commit_timeout: '30s', retry_schedule: '1s,...' },
    lists: { secret: LISTS_SECRET },
    log: { level: 'error' },
  };
  writeFileSync(MAIL_CONFIG, JSON.stringify(settings));
  const [port] = (await freePorts(1)) as [number];
  const node = startMailNode(checkout, {
    id: 'mx',
    stores: shard.daemons.map(addressOf).join(','),
    smtpPort: port,
    nextHopPort: sink.port,
    flags: [`--config=${MAIL_CONFIG}`, '--next-hop-dns=127.0.0.1:9'],
  });
  onTestFinished(() => void node.kill('SIGKILL'));
  await eventually('the mail node accepts mail', async () =>
    (await sendOne(port, { to: ['first@example.net'] })).startsWith('250'),
  );
  return { port, stop: () => endProcess(node, 'SIGTERM') };
}

async function logIn(port: number, name: string, password: string): Promise<string> {
  const client = SmtpClient.open(port);
  await client.reply();
  await client.say('EHLO client.test');
  const reply = await client.say(`AUTH PLAIN ${btoa(`\0${name}\0${password}`)}`);
  client.end();
  return reply;
}

async function openQueue(checkout: string, port: number) {
  const library: typeof Jobs = await import(jobsLibraryOf(checkout));
  const queue = new library.JobQueue(new library.RedisJobStore(connect(port)), 'work');
  onTestFinished(() => queue.close());
  return { library, queue };
}

/** Leaves deferred, partly delivered and kept mail, and a changed list of logins. */
async function writeMail(shard: Cluster, sink: Sink, tried: Set<string>) {
  const added = await cli(REPOSITORY, shard, 'smtp', 'logins', 'add', 'shop', '--senders=any');
  await cli(REPOSITORY, shard, 'smtp', 'logins', 'add', 'gone', '--senders=any');
  await cli(REPOSITORY, shard, 'smtp', 'logins', 'remove', 'gone');
  const mail = await startMail(REPOSITORY, shard, sink);
  for (const message of [
    { to: ['later-large@example.net'], body: largeMessage(720_000) },
    { to: ['now@example.net', 'later-small@example.net'] },
    { to: ['unknown@example.net'], from: 'later-bounce@example.net' },
  ]) {
    expect(await sendOne(mail.port, message)).toMatch(/^250/);
  }
  await eventually('all mail is deferred', () => tried.size === 3);
  await mail.stop();
  expect(await ask(shard.ports[0]!, 'HLEN helios:mail:{q}:kept')).toBe('1');
  return { password: /[0-9a-f]{40}/.exec(added)![0] };
}

describe.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  `a rollback to ${PREVIOUS_RELEASE}`,
  { timeout: TEST_MS_MAX },
  () => {
    it('loses no data, backup, mail or job', async () => {
      const shard = await startShard(3);
      const [port] = shard.ports as [number];
      let isDeferring = true;
      const tried = new Set<string>();
      const sink = await startSink({
        rcpt(address) {
          if (address.startsWith('unknown')) throw new SmtpReply(550, '5.1.1 No such user');
          if (!isDeferring || !address.startsWith('later')) return;
          tried.add(address);
          throw new SmtpReply(450, '4.2.1 Mailbox busy');
        },
      });
      onTestFinished(() => sink.close());

      await switchTo('capped', shard);
      expect(await cli(REPOSITORY, shard, 'status')).toContain('the upgrade is not final');
      const redis = connect(port);
      await writeSampleData(redis, false);
      const { password } = await writeMail(shard, sink, tried);
      const { queue } = await openQueue(REPOSITORY, port);
      await queue.enqueue({ payload: 'timed', runAt: Date.now() + 1000 });
      await queue.enqueue({ payload: 'parent', children: [{ payload: 'a' }, { payload: 'b' }] });
      await cli(REPOSITORY, shard, 'backup', '--to', BACKUPS);
      const backedUp = await readSampleData(redis);
      // Two members go back with a snapshot of this version, and the third only with its log.
      for (const each of shard.ports.slice(0, 2)) expect(await ask(each, 'SAVE')).toBe('OK');
      await redis.call('SORT', 'list:large', 'ALPHA', 'LIMIT', 0, 5, 'STORE', 'list:sorted');
      await redis.zunionstore('zset:union', 2, 'zset:small', 'zset:large');
      const expected = await readSampleData(redis);

      // The third member also goes back without a clean shutdown.
      await shard.daemons[2]!.kill();
      configure('');
      await shard.daemons[2]!.restartAs(versionOptions(PREVIOUS_RELEASE));
      await shard.ready();
      for (const member of shard.daemons.slice(0, 2)) {
        await member.restartAs(versionOptions(PREVIOUS_RELEASE));
        await shard.ready();
      }
      for (const each of shard.ports) expect(await readSampleData(connect(each))).toEqual(expected);

      isDeferring = false;
      const mail = await startMail(OLD, shard, sink);
      const arrived = () =>
        sink.received.flatMap(({ to }) => to).filter((to) => !/^first/.test(to));
      await eventually('the deferred mail arrives', () => arrived().length === 4);
      expect(arrived().sort()).toEqual([...tried, 'now@example.net'].sort());
      expect(Math.max(...sink.received.map(({ text }) => text.length))).toBeGreaterThan(720_000);
      expect(await logIn(mail.port, 'shop', password)).toMatch(/^235/);
      expect(await cli(OLD, shard, 'smtp', 'logins', 'list')).not.toContain('gone');
      expect(await cli(OLD, shard, 'queue', '--state', 'failed')).toContain('unknown@example.net');
      await mail.stop();

      const old = await openQueue(OLD, port);
      const done: unknown[] = [];
      const worker = new old.library.JobWorker(old.queue, ({ payload }) => void done.push(payload));
      await eventually('all jobs are done', () => done.length === 4);
      await worker.stop();
      expect(done.filter((payload) => payload !== 'timed').at(-1)).toBe('parent');
      expect(new Set(await shard.digests()).size).toBe(1);

      const restored = join(directory, 'restored');
      await cli(OLD, shard, 'restore', '--from', BACKUPS, '--data-dir', restored);
      const alone = await startAlone(restored, [], versionOptions(PREVIOUS_RELEASE));
      onTestFinished(async () => void (await alone.kill()));
      expect(await readSampleData(connect(alone.port))).toEqual(backedUp);
    });

    it('keeps a slot migration between capped shards, and a reload then finalizes each', async () => {
      const first = await startShard(1);
      const second = await startShard(1);
      const key = keyIn(100, 199);
      await cli(OLD, first, 'shards', 'add', addressOf(second.daemons[0]!));
      await switchTo('capped', first, second);
      expect(await ask(first.ports[0]!, `SET ${key} moved`)).toBe('OK');
      await cli(REPOSITORY, first, 'shards', 'move', '100-199', addressOf(second.daemons[0]!));
      for (const { ports } of [first, second]) expect(await ask(ports[0]!, 'SAVE')).toBe('OK');

      await switchTo('previous', first, second);
      expect(await ask(second.ports[0]!, `GET ${key}`)).toBe('moved');
      expect(await ask(first.ports[0]!, `GET ${key}`)).toMatch(/^MOVED/);

      await switchTo('capped', first, second);
      configure('');
      for (const { daemons, ports } of [first, second]) {
        const level = async () => Number((await raftInfo(ports[0]!)).raft_feature_level);
        expect(await level()).toBe(featureLevelOf(PREVIOUS_RELEASE));
        process.kill(daemons[0]!.pid, 'SIGHUP');
        await eventually('the level rises', async () => (await level()) === FEATURE_LEVEL);
      }
    });
  },
);
