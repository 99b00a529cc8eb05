// `npm run tool -- upgrade`: builds the released versions from the history of the repository and
// upgrades clusters of them to this one, with data, users, jobs and mail. --from COMMIT selects one
// release, --only-shards the sharded scenario, and --make-data writes the fixtures instead.

import type { ChildProcess } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Redis } from 'ioredis';
import { sendOne } from '../../e2e/smtp/client.js';
import { type Sink, startSink } from '../../e2e/smtp/next-hop.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { freePlaces } from '../../harness/cluster.js';
import { type Daemon, type Place, unexpectedErrors } from '../../harness/daemon.js';
import { digestsOfOneIndex } from '../../harness/digests.js';
import { freePorts } from '../../harness/ports.js';
import { builtRelease, RELEASES, type Release, supportsShards } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Jobs } from './jobs.js';
import { Load } from './load.js';
import { makeData } from './make-data.js';
import { memberOf, startMailNode } from './released-nodes.js';
import { upgradeShards } from './sharded.js';
import { hasScript, storeData, storedData } from './stored-data.js';

const WORK_MS = 2000;
const READY_MS = 60_000;

/** A cluster with two mail nodes, all of which can change their version. */
class Service {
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

  static async start(release: Release): Promise<Service> {
    const directory = temporaryDirectory();
    const places = await freePlaces(directory, 3);
    const service = new Service(places, await startSink(), await freePorts(2));
    await Promise.all([0, 1, 2].map((at) => service.run(at, builtRelease(release))));
    for (const at of [0, 1]) service.runMail(at, builtRelease(release));
    return service;
  }

  get ports(): number[] {
    return this.#places.map(({ port }) => port);
  }

  /** Starts or restarts a member with the given checkout. */
  async run(at: number, checkout: string): Promise<void> {
    await this.members[at]?.end('SIGTERM');
    const member = memberOf(checkout, this.#places[at]!, this.#places);
    this.members[at] = member;
    await member.start();
    const isReady = async () => (await ask(member.port, 'GET nothing')) === '';
    await eventually(`${member.id} is ready`, isReady, READY_MS);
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
    await eventually(`all ${this.#sent} messages arrive`, arrived, READY_MS);
    const twice = [...this.sink.counts().values()].filter((count) => count > 1);
    expect(twice.length, 0, 'messages that arrived twice');
  }

  async stop(expected = /(?!)/): Promise<void> {
    await Promise.all(this.#mailNodes.map((node) => endProcess(node, 'SIGTERM')));
    await Promise.all(this.members.map((member) => member.kill()));
    await this.sink.close();
    const errors = unexpectedErrors(this.members, expected);
    rmSync(join(this.#places[0]!.dataDir, '..'), { recursive: true });
    expect(errors.join('\n'), '', 'errors in the logs');
  }
}

function expect(found: unknown, right: unknown, what: string): void {
  if (JSON.stringify(found) === JSON.stringify(right)) return;
  throw new Error(`${what}: ${JSON.stringify(found)} instead of ${JSON.stringify(right)}`);
}

/** 0.1.0 and this version cannot be in one cluster: all members stop for a moment. */
async function upgradeAtOnce(release: Release): Promise<void> {
  const service = await Service.start(release);
  const redis = new Redis({ port: service.ports[0]!, protocol: 2 });
  await storeData(redis, true);
  const held = await storedData(redis);
  redis.disconnect();
  for (let n = 0; n < 10; n++) await service.mail();
  for (const at of [0, 1]) await service.replaceMail(at, REPOSITORY);
  await Promise.all(service.members.map((member) => member.end('SIGTERM')));
  await Promise.all([0, 1, 2].map((at) => service.run(at, REPOSITORY)));
  await checkData(service, held);
  for (let n = 0; n < 10; n++) await service.mail();
  await service.allMailArrived();
  await service.stop();
}

/** Performs a rolling upgrade under load, and rolls one member back along the way. */
async function upgradeOneByOne(release: Release): Promise<void> {
  const old = builtRelease(release);
  const service = await Service.start(release);
  const redis = new Redis({ port: service.ports[0]!, protocol: 2 });
  await storeData(redis, false);
  const held = await storedData(redis);
  redis.disconnect();
  const load = new Load(service.ports);
  const jobs = await Jobs.begin(old, service.ports);
  let passwords = 0;
  const steps: [member: number, checkout: string][] = [
    [0, REPOSITORY],
    [1, REPOSITORY],
    [0, old],
    [0, REPOSITORY],
    [2, REPOSITORY],
  ];
  for (const [at, checkout] of steps) {
    await service.run(at, checkout);
    console.log(`  ${service.members[at]!.id} runs ${checkout === old ? release : 'this version'}`);
    const password = `password-${++passwords}`;
    const port = service.ports[passwords % 3]!;
    expect(await ask(port, `ACL SETUSER ann on resetpass >${password} ~* +@all`), 'OK', 'SETUSER');
    for (const each of service.ports) await checkLogins(each, password, passwords);
    for (let n = 0; n < 5; n++) await service.mail();
    await sleep(WORK_MS);
  }
  for (const at of [0, 1]) await service.replaceMail(at, REPOSITORY);
  for (let n = 0; n < 5; n++) await service.mail();
  await Promise.all([load.end(), jobs.end()]);
  await checkData(service, held);
  expect(await load.faults(service.ports[1]!), [], 'writes');
  expect(jobs.missing, 0, 'jobs that were not done');
  await service.allMailArrived();
  console.log(
    `  ${load.acknowledged} writes, ${jobs.done} jobs, ${service.sink.received.length} mails`,
  );
  await refusesOldVersion(service, old);
  await service.stop(/E_FEATURE_LEVEL/);
}

async function checkLogins(port: number, password: string, count: number): Promise<void> {
  const before = `password-${count - 1}`;
  await eventually('the new password counts', async () => {
    return (await ask(port, `AUTH ann ${password}`)) === 'OK';
  });
  for (const wrong of [`ann ${before}`, 'gone secret']) {
    const answer = await ask(port, `AUTH ${wrong}`);
    expect(answer.startsWith('WRONGPASS'), true, `AUTH ${wrong} at ${port}: ${answer}`);
  }
}

async function checkData(service: Service, held: readonly string[]): Promise<void> {
  for (const port of service.ports) {
    const redis = new Redis({ port, protocol: 2 });
    const found = (await storedData(redis)).filter((line) => !line.includes('"written:'));
    expect(found, held, `data at ${port}`);
    expect(await hasScript(redis), true, `script at ${port}`);
    redis.disconnect();
  }
  const members = service.ports.map((port) => ({ host: '127.0.0.1', port }));
  expect(new Set(await digestsOfOneIndex(members)).size, 1, 'different data');
}

/** Checks that the old version refuses the data, unchanged, once the feature level has risen. */
async function refusesOldVersion(service: Service, old: string): Promise<void> {
  const member = service.members[0]!;
  await member.end('SIGTERM');
  const before = memberOf(old, member, service.members);
  before.launch();
  await eventually('the old version ends', () => !before.running, READY_MS);
  expect(/feature level/.test(before.output), true, `why the old version ended: ${before.output}`);
  await service.run(0, REPOSITORY);
}

const { values } = parseArgs({
  options: {
    from: { type: 'string' },
    'only-shards': { type: 'boolean', default: false },
    'make-data': { type: 'boolean', default: false },
  },
});
const releases = RELEASES.filter((release) => release === (values.from ?? release));
if (releases.length === 0) throw new Error(`--from takes one of ${RELEASES.join(', ')}`);
for (const release of releases) {
  if (values['make-data']) {
    console.log(`Data of ${release}`);
    await makeData(release);
    continue;
  }
  if (!values['only-shards']) {
    console.log(`Upgrade from ${release}`);
    await (release === '0.1.0' ? upgradeAtOnce(release) : upgradeOneByOne(release));
  }
  if (supportsShards(release)) {
    console.log(`Upgrade of two shards from ${release}`);
    await upgradeShards(release);
  }
}
console.log('Done');
process.exit(0);
