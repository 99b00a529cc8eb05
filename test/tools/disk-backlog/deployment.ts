// Three store nodes, a mail node and a smarthost, with the steps of the drill as methods.

import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { allocateNodes, Cluster } from '../../harness/cluster.js';
import { Daemon, type DaemonOptions, memberFlags, startAlone } from '../../harness/daemon.js';
import { addPeer } from '../../harness/membership.js';
import { freePort } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { addressOf } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { Sender, Smarthost } from './mail.js';

export interface DeploymentPlan {
  /** Flags and options of every store node. */
  readonly flags: readonly string[];
  readonly options?: DaemonOptions;
  readonly stepTimeoutMs: number;
}

const QUEUE = 'helios:mail:{q}:';
const SECRET_ENV = { HELIOS_CLUSTER_SECRET: 'secret of the drill' };

export async function infoOf({ port }: Daemon): Promise<Record<string, string>> {
  return infoAt(port);
}

export class Deployment {
  readonly cluster: Cluster;
  readonly sender = new Sender();
  readonly smarthost = new Smarthost();
  readonly #plan: DeploymentPlan;
  readonly #smarthostPort = this.smarthost.sink.listen();
  #mailNode: Daemon | null = null;
  #secondShard: Daemon | null = null;

  private constructor(cluster: Cluster, plan: DeploymentPlan) {
    this.cluster = cluster;
    this.#plan = plan;
  }

  static async start(plan: DeploymentPlan): Promise<Deployment> {
    const options = { ...plan.options, env: { ...SECRET_ENV, ...plan.options?.env } };
    return new Deployment(await Cluster.start(3, plan.flags, options), { ...plan, options });
  }

  async stop(): Promise<void> {
    await this.#mailNode?.kill();
    await this.#secondShard?.kill();
    this.smarthost.sink.close();
    await this.cluster.stop(/./);
  }

  /** The members and the mail node. */
  get processes(): Daemon[] {
    return [...this.cluster.daemons, this.#mailNode!];
  }

  /** Replaces the mail node with one from this checkout. */
  async startMailNode(checkout = REPOSITORY): Promise<void> {
    await this.#mailNode?.end('SIGTERM');
    const port = await freePort();
    const dataDir = join(this.cluster.directory, 'mail');
    const url = `valkey://${this.cluster.daemons.map(addressOf).join(',')}`;
    const config = {
      store: { url, cluster: this.#secondShard !== null, command_timeout: '30s' },
      smtp: { host: '127.0.0.1', port },
      metrics: { host: '127.0.0.1', port: 0 },
      next_hop: { host: `127.0.0.1:${await this.#smarthostPort}`, dns: ['127.0.0.1:9'] },
      queue: { retry_schedule: '3h,...', commit_timeout: '30s' },
      limits: [],
    };
    writeFileSync(`${dataDir}.yaml`, JSON.stringify(config));
    const place = { id: 'mail', port, raftPort: 0, dataDir };
    const options = { command: [join(checkout, 'bin/helios-smtp')], printsWhenOpen: 'Ready' };
    this.#mailNode = new Daemon(place, [`-config=${dataDir}.yaml`], options);
    await this.#mailNode.start();
  }

  /** Submits mail, and waits until each message has been deferred. Returns the first refusal. */
  async fill(messages: number): Promise<string> {
    const refusal = await this.sender.submit(this.#mailNode!.port, messages);
    const isDeferred = async () =>
      (await this.#count(`ZCARD ${QUEUE}delayed`)) >= this.sender.accepted.size;
    await this.#waitUntil('all mail is deferred', isDeferred);
    return refusal;
  }

  async waitForMembers(what: string, check: (info: Record<string, string>) => boolean) {
    await this.#waitUntil(what, async () =>
      (await Promise.all(this.cluster.daemons.map(infoOf))).every(check),
    );
  }

  async crashAll(): Promise<void> {
    await this.cluster.killAll();
    // Loading a large queue takes longer than `start` waits.
    for (const member of this.cluster.daemons) member.launch();
    await this.#waitUntilServing();
  }

  async addMember(): Promise<void> {
    const leader = await this.cluster.leader();
    const member = await this.#prepareMember();
    await member.start();
    await this.#waitUntil('the member is added', async () =>
      /^OK|already/.test(await addPeer(leader, member)),
    );
    const voters = String(this.cluster.daemons.length);
    await this.waitForMembers('the member votes', (info) => info.raft_voters === voters);
    await this.#waitUntilServing();
  }

  async backUp(): Promise<void> {
    await this.#cli('backup', '--to', join(this.cluster.directory, 'backups'));
  }

  /** Destroys all members, and builds a cluster of three from the backup. */
  async restore(): Promise<void> {
    await this.#mailNode!.kill();
    await this.cluster.killAll();
    for (const { dataDir } of this.cluster.daemons.splice(0)) rmSync(dataDir, { recursive: true });
    const first = await this.#prepareMember();
    const from = join(this.cluster.directory, 'backups');
    await this.#cli('restore', '--from', from, '--data-dir', first.dataDir, '--node-id', first.id);
    first.launch();
    await this.#waitUntilServing();
    await this.addMember();
    await this.addMember();
    await this.startMailNode();
  }

  /** Moves all slots to a new shard of one node, and returns that node. */
  async migrate(): Promise<Daemon> {
    const { flags, options } = this.#plan;
    const target = await startAlone(join(this.cluster.directory, 'shard-2'), flags, options);
    this.#secondShard = target;
    await this.#cli('shards', 'add', addressOf(target));
    await this.#cli('shards', 'move', '0-16383', addressOf(target));
    await this.startMailNode();
    return target;
  }

  /** Rejects unless every accepted message arrives intact. */
  async drain(): Promise<void> {
    const { smarthost, sender } = this;
    smarthost.defers = false;
    await this.#cli('queue', 'flush');
    const isEmpty = async () => (await this.#count(`HLEN ${QUEUE}state`)) === 0;
    await this.#waitUntil('the queue is empty', isEmpty);
    const lost = [...sender.accepted].filter((number) => !smarthost.intact.has(number)).length;
    assert.deepEqual({ lost, damaged: smarthost.damaged }, { lost: 0, damaged: 0 });
  }

  async #prepareMember(): Promise<Daemon> {
    const { directory, daemons } = this.cluster;
    const place = (await allocateNodes(directory, daemons.length + 1)).at(-1)!;
    const member = new Daemon(
      place,
      [...memberFlags(place), ...this.#plan.flags],
      this.#plan.options,
    );
    daemons.push(member);
    return member;
  }

  async #waitUntilServing(): Promise<void> {
    for (const { id, port } of this.cluster.daemons) {
      const hasAllMail = async () =>
        Number(await ask(port, `HLEN ${QUEUE}state`)) === this.sender.accepted.size;
      await this.#waitUntil(`${id} serves the whole queue`, hasAllMail);
    }
  }

  /** Fails at once if a member has crashed. */
  async #waitUntil(what: string, check: () => Promise<boolean>): Promise<void> {
    const crashed = () => this.cluster.daemons.find((member) => member.unexpectedExits.length > 0);
    await eventually(what, () => crashed() !== undefined || check(), this.#plan.stepTimeoutMs);
    const member = crashed();
    if (member) throw new Error(`${member.unexpectedExits[0]}\n${member.output.slice(-2000)}`);
  }

  get #queuePort(): number {
    return (this.#secondShard ?? this.cluster.daemons[0]!).port;
  }

  async #count(command: string): Promise<number> {
    return Number(await ask(this.#queuePort, command));
  }

  async #cli(...args: string[]): Promise<void> {
    const port = String(this.cluster.ports[0]);
    const { code, output } = await run(join(REPOSITORY, 'bin/helios-cli'), ['-p', port, ...args], {
      msMax: this.#plan.stepTimeoutMs,
    });
    assert.equal(code, 0, `helios-cli ${args.join(' ')}: ${output}`);
  }
}
