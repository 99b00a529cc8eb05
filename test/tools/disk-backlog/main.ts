// `npm run tool -- disk-backlog [MESSAGES [HOLD_SECONDS]]` takes a backlog of 50 KB messages through
// crashes, a new member, a backup and a restore, on members with 1 GB of memory. A tenth of the
// backlog, in memory and on disk, gives the baselines. TMPDIR needs 15 times the size of the mail.

import assert from 'node:assert/strict';
import { sleep } from '../../harness/waiting.js';
import { cpuMs } from '../bench/replicated-pair.js';
import { Deployment, type DeploymentPlan, infoOf } from './deployment.js';
import { MESSAGE_BYTES } from './mail.js';
import { bytesWritten, dropPageCache, peakMegabytes, rateLimitLatency } from './measurements.js';

const [MESSAGES = 60_000, HOLD_SECONDS = 600] = process.argv.slice(2).map(Number);
const MEMORY_MB = 1024;
const IN_MEMORY: DeploymentPlan = { flags: ['-disk-capacity=0'], stepTimeoutMs: 1_800_000 };
const ON_DISK: DeploymentPlan = {
  ...IN_MEMORY,
  flags: [`-memory-limit=${MEMORY_MB}mb`],
  // The heap that bin/node-with-heap chooses in such a container.
  options: { env: { NODE_OPTIONS: `--max-old-space-size=${0.75 * MEMORY_MB}` } },
};

function report(what: string, value: number, max = Number.POSITIVE_INFINITY): void {
  const verdict = Number.isFinite(max)
    ? ` (at most ${max}: ${value <= max ? 'met' : 'MISSED'})`
    : '';
  console.log(`  ${what}: ${Number(value.toPrecision(3))}${verdict}`);
  if (!(value <= max)) process.exitCode = 1;
}

class Drill {
  cpuMsPerMessage = 0;
  latencyMs = 0;
  readonly #deployment: Deployment;
  readonly #messages: number;
  readonly #megabytesMax: number;

  constructor(deployment: Deployment, messages: number, megabytesMax: number) {
    this.#deployment = deployment;
    this.#messages = messages;
    this.#megabytesMax = megabytesMax;
  }

  async fill(): Promise<void> {
    const deployment = this.#deployment;
    await deployment.startMailNode();
    const written = await this.#writesPerMailByte(() =>
      this.#costedStep('fill', async () => {
        assert.equal(await deployment.fill(this.#messages), '');
        await deployment.waitForMembers(
          'snapshots end',
          (info) => info.rdb_bgsave_in_progress === '0',
        );
      }),
    );
    report("disk writes per member, relative to the mail's size", written, 12);
    const info = await infoOf(deployment.cluster.daemons[0]!);
    report('memory per message, bytes', Number(info.used_memory_dataset) / this.#messages);
    report('disk limit used per message, bytes', Number(info.external_bytes) / this.#messages);
  }

  async endure(): Promise<void> {
    const deployment = this.#deployment;
    const hold = () => this.#step('hold', () => sleep(1000 * HOLD_SECONDS));
    report("disk writes, relative to the mail's size", await this.#writesPerMailByte(hold), 0.1);
    await this.#step('kill and restart all members', () => deployment.crashAll());
    await this.#step('add a member', () => deployment.addMember());
    await this.#step('back up', () => deployment.backUp());
    await this.#step('restore, and add two members', () => deployment.restore());
  }

  async drain(): Promise<void> {
    const { cluster } = this.#deployment;
    for (const member of cluster.daemons) await dropPageCache(member);
    const leader = await cluster.leader();
    const term = async () => Number((await infoOf(leader)).raft_term);
    const termBefore = await term();
    this.latencyMs = await rateLimitLatency(leader, () =>
      this.#costedStep('deliver', () => this.#deployment.drain()),
    );
    report('p99 latency of rate-limit checks, ms', this.latencyMs);
    report('elections', (await term()) - termBefore, 0);
  }

  async #step(name: string, work: () => Promise<void>): Promise<void> {
    const startedAt = performance.now();
    await work();
    console.log(`${name}: ${Math.round((performance.now() - startedAt) / 1000)} s`);
    const megabytes = peakMegabytes(this.#deployment.cluster.daemons);
    report('peak resident memory, MB', megabytes, this.#megabytesMax);
  }

  async #costedStep(name: string, work: () => Promise<void>): Promise<void> {
    const { processes } = this.#deployment;
    const before = cpuMs(processes);
    await this.#step(name, work);
    const ms = (cpuMs(processes) - before) / this.#messages;
    report('CPU time per message, ms', ms);
    this.cpuMsPerMessage += ms;
  }

  async #writesPerMailByte(work: () => Promise<void>): Promise<number> {
    const bytes = await bytesWritten(this.#deployment.cluster.daemons, work);
    return bytes / (this.#messages * MESSAGE_BYTES);
  }
}

async function runDrill(plan: DeploymentPlan, messages: number): Promise<Drill> {
  const isOnDisk = plan === ON_DISK;
  console.log(`\n${messages} messages ${isOnDisk ? 'on disk' : 'in memory'}`);
  const deployment = await Deployment.start(plan);
  const drill = new Drill(deployment, messages, isOnDisk ? MEMORY_MB : Number.POSITIVE_INFINITY);
  try {
    await drill.fill();
    if (messages === MESSAGES) await drill.endure();
    await drill.drain();
    return drill;
  } finally {
    await deployment.stop();
  }
}

const large = await runDrill(ON_DISK, MESSAGES);
const small = await runDrill(ON_DISK, Math.ceil(MESSAGES / 10));
const inMemory = await runDrill(IN_MEMORY, Math.ceil(MESSAGES / 10));
console.log('\nThe whole backlog, relative to a tenth');
report('CPU time per message', large.cpuMsPerMessage / small.cpuMsPerMessage, 1.3);
report('p99 latency, against delivery from memory', large.latencyMs / inMemory.latencyMs, 2);
