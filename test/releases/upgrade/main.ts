// `npm run tool -- upgrade`: rolling upgrades of clusters of the previous release to this version,
// under load, with data, users, jobs and mail. --only-shards runs just the sharded scenario.

import type { ChildProcess } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Redis } from 'ioredis';
import { featureLevelOf } from '../../../src/base/feature-levels.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { sendOne } from '../../e2e/smtp/client.js';
import { type Sink, startSink } from '../../e2e/smtp/next-hop.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { allocateNodes } from '../../harness/cluster.js';
import { type Daemon, type Place, unexpectedErrors } from '../../harness/daemon.js';
import { digestsOfOneIndex } from '../../harness/digests.js';
import { freePorts } from '../../harness/ports.js';
import { builtRelease, PREVIOUS_RELEASE, type Release } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { JobLoad } from './jobs.js';
import { WriteLoad } from './load.js';
import { createMember, startMailNode } from './released-nodes.js';
import { upgradeShards } from './sharded.js';
import { hasScript, readSampleData, writeSampleData } from './stored-data.js';

const LOAD_PER_STEP_MS = 2000;
const READY_TIMEOUT_MS = 60_000;

/** Three store nodes and two mail nodes, each of which can restart with another version. */
class UpgradeDeployment {
  readonly directory = temporaryDirectory();
  readonly #places: readonly Place[];
  readonly members: Daemon[] = [];
  readonly sink: Sink;
  readonly smtpPorts: readonly number[];
  #mailNodes: ChildProcess[] = [];
  #sent = 0;

  private constructor(places: readonly Place[], sink: Sink, smtpPorts: readonly number[]) {
    this.#places = places;
    this.sink = sink;
    this.smtpPorts = smtpPorts;
  }

  static async start(release: Release): Promise<UpgradeDeployment> {
    const directory = temporaryDirectory();
    const places = await allocateNodes(directory, 3);
    const deployment = new UpgradeDeployment(places, await startSink(), await freePorts(2));
    await Promise.all([0, 1, 2].map((at) => deployment.run(at, builtRelease(release))));
    for (const at of [0, 1]) deployment.runMail(at, builtRelease(release));
    return deployment;
  }

  get ports(): number[] {
    return this.#places.map(({ port }) => port);
  }

  /** Starts or restarts a member with the given checkout. */
  async run(at: number, checkout: string): Promise<void> {
    await this.members[at]?.end('SIGTERM');
    const member = createMember(checkout, this.#places[at]!, this.#places);
    this.members[at] = member;
    await member.start();
    const isReady = async () => (await ask(member.port, 'GET nothing')) === '';
    await eventually(`${member.id} is ready`, isReady, READY_TIMEOUT_MS);
  }

  runMail(at: number, checkout: string): void {
    const stores = this.ports.map((port) => `127.0.0.1:${port}`).join(',');
    const ports = { smtpPort: this.smtpPorts[at]!, nextHopPort: this.sink.port };
    this.#mailNodes[at] = startMailNode(checkout, { id: `mx-${at}`, stores, ...ports });
  }

  async replaceMail(at: number, checkout: string): Promise<void> {
    await endProcess(this.#mailNodes[at]!, 'SIGTERM');
    this.runMail(at, checkout);
  }

  /** Sends until a node has accepted the message. */
  async mail(): Promise<void> {
    const number = this.#sent++;
    const message = { to: [`user${number}@example.net`] };
    await eventually(`message ${number} is accepted`, async () => {
      const reply = await sendOne(this.smtpPorts[number % 2]!, message);
      return reply.startsWith('250');
    });
  }

  async allMailArrived(): Promise<void> {
    const arrived = () => new Set(this.sink.received.flatMap(({ to }) => to)).size === this.#sent;
    await eventually(`all ${this.#sent} messages arrive`, arrived, READY_TIMEOUT_MS);
    const duplicates = [...this.sink.counts().values()].filter((count) => count > 1);
    assertEqual(duplicates.length, 0, 'messages that arrived twice');
  }

  async stop(expected = /(?!)/): Promise<void> {
    await Promise.all(this.#mailNodes.map((node) => endProcess(node, 'SIGTERM')));
    await Promise.all(this.members.map((member) => member.kill()));
    await this.sink.close();
    const errors = unexpectedErrors(this.members, expected);
    rmSync(join(this.#places[0]!.dataDir, '..'), { recursive: true });
    assertEqual(errors.join('\n'), '', 'errors in the logs');
  }
}

function assertEqual(found: unknown, wanted: unknown, what: string): void {
  if (JSON.stringify(found) === JSON.stringify(wanted)) return;
  throw new Error(`${what}: ${JSON.stringify(found)} instead of ${JSON.stringify(wanted)}`);
}

/** Performs a rolling upgrade under load, and rolls one member back along the way. */
async function rollingUpgrade(release: Release): Promise<void> {
  const old = builtRelease(release);
  const deployment = await UpgradeDeployment.start(release);
  const redis = new Redis({ port: deployment.ports[0]!, protocol: 2 });
  await writeSampleData(redis, false);
  const expectedData = await readSampleData(redis);
  redis.disconnect();
  const load = new WriteLoad(deployment.ports);
  const jobs = await JobLoad.begin(old, deployment.ports);
  let passwords = 0;
  const steps: [member: number, checkout: string][] = [
    [0, REPOSITORY],
    [1, REPOSITORY],
    [0, old],
    [0, REPOSITORY],
    [2, REPOSITORY],
  ];
  for (const [at, checkout] of steps) {
    await deployment.run(at, checkout);
    console.log(
      `  ${deployment.members[at]!.id} runs ${checkout === old ? release : 'this version'}`,
    );
    const password = `password-${++passwords}`;
    const port = deployment.ports[passwords % 3]!;
    assertEqual(
      await ask(port, `ACL SETUSER ann on resetpass >${password} ~* +@all`),
      'OK',
      'SETUSER',
    );
    for (const each of deployment.ports) await checkLogins(each, password, passwords);
    for (let n = 0; n < 5; n++) await deployment.mail();
    await sleep(LOAD_PER_STEP_MS);
  }
  for (const at of [0, 1]) await deployment.replaceMail(at, REPOSITORY);
  for (let n = 0; n < 5; n++) await deployment.mail();
  await Promise.all([load.end(), jobs.end()]);
  await checkData(deployment, expectedData);
  assertEqual(await load.faults(deployment.ports[1]!), [], 'writes');
  assertEqual(jobs.missing, 0, 'jobs that were not done');
  await deployment.allMailArrived();
  console.log(
    `  ${load.acknowledged} writes, ${jobs.done} jobs, ${deployment.sink.received.length} mails`,
  );
  if (featureLevelOf(release) === FEATURE_LEVEL) {
    for (const at of [0, 1, 2]) await deployment.run(at, old);
    await checkData(deployment, expectedData);
    assertEqual(await load.faults(deployment.ports[1]!), [], 'writes after the rollback');
  } else {
    await checkRollbackIsRefused(deployment, old);
  }
  await deployment.stop(/E_FEATURE_LEVEL/);
}

async function checkLogins(port: number, password: string, count: number): Promise<void> {
  const before = `password-${count - 1}`;
  await eventually('the new password works', async () => {
    return (await ask(port, `AUTH ann ${password}`)) === 'OK';
  });
  for (const wrong of [`ann ${before}`, 'gone secret']) {
    const answer = await ask(port, `AUTH ${wrong}`);
    assertEqual(answer.startsWith('WRONGPASS'), true, `AUTH ${wrong} at ${port}: ${answer}`);
  }
}

async function checkData(
  deployment: UpgradeDeployment,
  expectedData: readonly string[],
): Promise<void> {
  for (const port of deployment.ports) {
    const redis = new Redis({ port, protocol: 2 });
    const found = (await readSampleData(redis)).filter((line) => !line.includes('"written:'));
    assertEqual(found, expectedData, `data at ${port}`);
    assertEqual(await hasScript(redis), true, `script at ${port}`);
    redis.disconnect();
  }
  const members = deployment.ports.map((port) => ({ host: '127.0.0.1', port }));
  assertEqual(new Set(await digestsOfOneIndex(members)).size, 1, 'different data');
}

/** Checks that the old version refuses the data, unchanged, once the feature level has risen. */
async function checkRollbackIsRefused(deployment: UpgradeDeployment, old: string): Promise<void> {
  const member = deployment.members[0]!;
  await member.end('SIGTERM');
  const before = createMember(old, member, deployment.members);
  before.launch();
  await eventually('the old version exits', () => !before.running, READY_TIMEOUT_MS);
  assertEqual(
    /feature level/.test(before.output),
    true,
    `why the old version ended: ${before.output}`,
  );
  await deployment.run(0, REPOSITORY);
}

const { values } = parseArgs({ options: { 'only-shards': { type: 'boolean', default: false } } });
if (!values['only-shards']) {
  console.log(`Upgrade from ${PREVIOUS_RELEASE}`);
  await rollingUpgrade(PREVIOUS_RELEASE);
}
console.log(`Upgrade of two shards from ${PREVIOUS_RELEASE}`);
await upgradeShards(PREVIOUS_RELEASE);
console.log('Done');
process.exit(0);
