// `npm run tool -- upgrade --make-data` writes a release's data to test/releases/fixtures:
// VERSION-one.tgz (a stopped node with queued mail), VERSION-three.tgz (three killed members), and
// VERSION.json (their expected contents).

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { allocateNodes } from '../../harness/cluster.js';
import { Daemon } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { builtRelease, type Release, supportsShards } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { makeMoreData } from './make-more-data.js';
import { createMember, startMailNode } from './released-nodes.js';
import { readSampleData, writeSampleData } from './stored-data.js';

const MESSAGES = 3;
const CLOSED_PORT = 1;

export async function makeData(release: Release): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'helios-make-data-'));
  try {
    const target = join(REPOSITORY, 'test/releases/fixtures', release);
    const contents = {
      one: await makeSingleNodeData(release, directory),
      three: await makeClusterData(release, directory),
    };
    writeFileSync(`${target}.json`, `${JSON.stringify(contents, null, 2)}\n`);
    const tarFlags = ['--exclude=helios.reserve', '--exclude=*.lock', '--owner=0', '--group=0'];
    if (supportsShards(release)) await makeMoreData(release, join(directory, 'more'));
    for (const name of supportsShards(release) ? ['one', 'three', 'more'] : ['one', 'three']) {
      const files = ['-C', directory, '-cf', '-', name];
      const tar = execFileSync('tar', [...tarFlags, ...files], { maxBuffer: 2 ** 28 });
      writeFileSync(`${target}-${name}.tgz`, execFileSync('gzip', ['-9n'], { input: tar }));
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function populate(port: number, release: Release): Promise<string[]> {
  await eventually('writes are accepted', async () => (await ask(port, 'SET ready 1')) === 'OK');
  await ask(port, 'DEL ready');
  const redis = new Redis({ port, protocol: 2 });
  await writeSampleData(redis, release === '0.1.0');
  const lines = await readSampleData(redis);
  redis.disconnect();
  return lines;
}

async function makeSingleNodeData(release: Release, directory: string): Promise<string[]> {
  const checkout = builtRelease(release);
  const [port, raftPort, smtpPort] = (await freePorts(3)) as [number, number, number];
  const place = { id: 'node-1', port, raftPort, dataDir: join(directory, 'one') };
  const flags = [`-data-dir=${place.dataDir}`, `-listen=127.0.0.1:${port}`];
  const command = [join(checkout, 'bin/helios-atlasd')];
  const daemon = new Daemon(place, [...flags, '-metrics-enabled=false'], { command });
  await daemon.start();
  const lines = await populate(port, release);
  const stores = `127.0.0.1:${port}`;
  const mail = startMailNode(checkout, { id: 'mx-1', stores, smtpPort, nextHopPort: CLOSED_PORT });
  await sendMail(smtpPort, MESSAGES);
  await endProcess(mail, 'SIGTERM');
  await daemon.end('SIGTERM');
  return lines;
}

/** Resolves when all messages have been accepted. */
async function sendMail(port: number, count: number): Promise<void> {
  const client = await eventually('the mail node listens', async () => {
    const opened = SmtpClient.open(port);
    return (await opened.reply()).startsWith('220') && opened;
  });
  await client.say('EHLO pc.test');
  for (let n = 1; n <= count; n++) {
    const to = [`bob${n}@example.net`];
    const body = `Subject: message ${n}\r\n\r\nText of message ${n}.\r\n`;
    const reply = await client.message({ from: 'ann@example.org', to, body });
    if (!reply.startsWith('250')) throw new Error(reply);
  }
  client.end();
}

async function makeClusterData(release: Release, directory: string): Promise<string[]> {
  const checkout = builtRelease(release);
  const places = await allocateNodes(join(directory, 'three'), 3);
  const members = places.map((place) => createMember(checkout, place, places));
  await Promise.all(members.map((member) => member.start()));
  const lines = await populate(places[1]!.port, release);
  await Promise.all(members.map((member) => member.kill()));
  for (const { logFile } of members) rmSync(logFile);
  return lines;
}
