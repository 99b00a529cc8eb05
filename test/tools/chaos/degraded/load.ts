// The load of the drill: scripts on every member, and mail through one SMTP node.

import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { queueIdOf, sendOne } from '../../../e2e/smtp/client.js';
import { type Sink, startSink } from '../../../e2e/smtp/next-hop.js';
import { endProcess } from '../../../e2e/smtp/node.js';
import { freePorts } from '../../../harness/ports.js';
import { REPOSITORY } from '../../../harness/repository.js';
import { passwordAt, RespClient } from '../../../harness/resp-client.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import { startMailNode } from '../../../releases/upgrade/released-nodes.js';
import type { ChaosNode } from '../cluster/chaos-node.js';

const SCRIPT = "return redis.call('RPUSH', KEYS[1], ARGV[1])";
const MAIL_CONFIG = `
queue: { lease: 5s, retry_schedule: "1s,..." }
limits: []
log: { level: error }
`;

export class ScriptsAndMail {
  /** The acknowledged list elements, by the member that the client used. */
  readonly #written = new Map<ChaosNode, string[]>();
  readonly #acceptedMail: string[] = [];
  readonly #loops: Promise<void>[];
  readonly #sink: Sink;
  readonly #mailNode: ChildProcess;
  #isStopped = false;

  private constructor(
    nodes: readonly ChaosNode[],
    sink: Sink,
    mailNode: ChildProcess,
    smtpPort: number,
  ) {
    this.#sink = sink;
    this.#mailNode = mailNode;
    this.#loops = [...nodes.map((node) => this.#runScripts(node)), this.#sendMail(smtpPort)];
  }

  /** The mail node tries the members in the order of `nodes`. */
  static async start(nodes: readonly ChaosNode[], directory: string): Promise<ScriptsAndMail> {
    const sink = await startSink();
    const [smtpPort] = (await freePorts(1)) as [number];
    const config = join(directory, 'smtp.yaml');
    writeFileSync(config, MAIL_CONFIG);
    const password = passwordAt(nodes[0]!.host);
    const hosts = nodes.map(({ host, port }) => `${host}:${port}`).join(',');
    const mailNode = startMailNode(REPOSITORY, {
      id: 'mx',
      stores: password === null ? hosts : `:${password}@${hosts}`,
      smtpPort,
      nextHopPort: sink.port,
      flags: [`--config=${config}`, '--next-hop-dns=127.0.0.1:9'],
    });
    return new ScriptsAndMail(nodes, sink, mailNode, smtpPort);
  }

  /** Waits until scripts succeed on each of these members, and mail is accepted and delivered. */
  async expectProgress(nodes: readonly ChaosNode[]): Promise<void> {
    const grows = (what: string, list: readonly unknown[]): Promise<unknown> => {
      const goal = list.length + 2;
      return eventually(what, () => list.length >= goal);
    };
    await Promise.all([
      ...nodes.map((node) => grows(`scripts run on ${node.id}`, this.#written.get(node)!)),
      grows('mail is accepted', this.#acceptedMail),
      grows('mail is delivered', this.#sink.received),
    ]);
  }

  /** Stops the load, and checks that nothing acknowledged is missing. Returns the counts as text. */
  async verify(node: ChaosNode): Promise<string> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    const list = (await eventually('a read', () =>
      node.ask('LRANGE', 'list', '0', '-1'),
    )) as string[];
    const stored = new Set(list);
    const written = [...this.#written.values()].flat();
    assert.equal(stored.size, list.length, 'a script ran twice');
    assert.deepEqual(
      written.filter((element) => !stored.has(element)),
      [],
      'writes are lost',
    );
    await eventually('all accepted mail arrives', () => {
      const arrived = this.#sink.counts();
      return this.#acceptedMail.every((id) => arrived.has(id));
    });
    return `${written.length} scripts and ${this.#acceptedMail.length} messages`;
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    await endProcess(this.#mailNode, 'SIGKILL');
    await this.#sink.close();
  }

  async #runScripts(node: ChaosNode): Promise<void> {
    const written: string[] = [];
    this.#written.set(node, written);
    let client: RespClient | undefined;
    for (let n = 0; !this.#isStopped; n++) {
      const element = `${node.id}:${n}`;
      try {
        if (!client?.usable) client = await RespClient.connect(node.host, node.port, 10_000);
        await client.call(['EVAL', SCRIPT, '1', 'list', element]);
        written.push(element);
      } catch {
        // The write was not acknowledged, so it may be missing.
      }
      await sleep(30);
    }
    client?.close();
  }

  async #sendMail(port: number): Promise<void> {
    while (!this.#isStopped) {
      const id = await sendOne(port).then(queueIdOf, () => '');
      if (id !== '') this.#acceptedMail.push(id);
      await sleep(100);
    }
  }
}
