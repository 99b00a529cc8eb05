// Writes a release's data to test/releases/fixtures: VERSION-one.tgz (a stopped node with queued
// mail), VERSION-three.tgz (three killed members), VERSION-replay.tgz (a killed node with the log
// of replay-data.ts), and their expected contents.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { allocateNodes } from '../../harness/cluster.js';
import { Daemon, startAlone } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import {
  builtRelease,
  type Release,
  supportsShards,
  versionOptions,
} from '../../harness/releases.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { fixturePath, packFixture } from './fixtures.js';
import { makeMoreData } from './make-more-data.js';
import { createMember, startMailNode } from './released-nodes.js';
import { summarizeReplayData, writeReplayData } from './replay-data.js';
import { readSampleData, writeSampleData } from './stored-data.js';

const MESSAGES = 3;
const CLOSED_PORT = 1;

export async function makeData(release: Release): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'helios-make-data-'));
  try {
    const contents = {
      one: await makeSingleNodeData(release, directory),
      three: await makeClusterData(release, directory),
    };
    writeJsonFixture(`${release}.json`, contents);
    for (const name of ['one', 'three']) packFixture(release, name, directory);
    if (!supportsShards(release)) return;
    await makeMoreData(release, join(directory, 'more'));
    packFixture(release, 'more', directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

export async function makeReplayData(release: Release): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'helios-make-data-'));
  const flags = ['-metrics-enabled=false'];
  const node = await startAlone(join(directory, 'replay'), flags, versionOptions(release));
  const redis = new Redis({ port: node.port, protocol: 2 });
  await writeReplayData(redis, release);
  writeJsonFixture(`${release}-replay.json`, await summarizeReplayData(redis, release));
  redis.disconnect();
  await node.kill();
  packFixture(release, 'replay', directory);
  rmSync(directory, { recursive: true });
}

function writeJsonFixture(name: string, value: unknown): void {
  writeFileSync(fixturePath(name), `${JSON.stringify(value, null, 2)}\n`);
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
