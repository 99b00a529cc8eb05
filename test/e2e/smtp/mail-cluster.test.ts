// The whole product: three store nodes, three SMTP node processes, real clients and a next hop.
// Nodes of both kinds are killed with SIGKILL under load.

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { freePorts } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { queueIdOf, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, httpJson, perClientLimit, spawnNode, testYaml } from './node.js';

interface MailNode {
  readonly child: ChildProcess;
  readonly smtp: number;
  readonly http: number;
}

describe('mail over three stores and three SMTP nodes', () => {
  let cluster: Cluster;
  let sink: Sink;
  let nodes: MailNode[];
  let directory: string;

  /** Each SMTP node lists a different store node first, as with `npm start`. */
  const startNodes = async (yaml: string): Promise<void> => {
    const yamlFile = join(directory, 'node.yaml');
    writeFileSync(yamlFile, yaml);
    const mailPorts = await freePorts(6);
    nodes = [0, 1, 2].map((at) => {
      const ports = [0, 1, 2].map((step) => cluster.ports[(at + step) % 3]);
      const storeUrl = `valkey://${ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
      const smtp = mailPorts[at * 2]!;
      const http = mailPorts[at * 2 + 1]!;
      const flags = [`--smtp-port=${smtp}`, `--metrics-port=${http}`];
      const plan = { id: `smtp-${at + 1}`, storeUrl, nextHopPort: sink.port, flags };
      return { child: spawnNode(plan, yamlFile), smtp, http };
    });
    await eventually('all SMTP nodes are ready', async () => {
      const ready = nodes.map(({ http }) => fetch(`http://127.0.0.1:${http}/readyz`));
      const replies = await Promise.allSettled(ready);
      return replies.every((reply) => reply.status === 'fulfilled' && reply.value.ok);
    });
  };

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'helios-mail-'));
    cluster = await Cluster.start(3);
    sink = await startSink();
    nodes = [];
  });

  afterEach(async () => {
    await Promise.all(nodes.map(({ child }) => endProcess(child, 'SIGKILL')));
    await sink.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  it('accepts exactly 100 of 200 concurrent clients across all nodes', async () => {
    await startNodes(testYaml({ limits: perClientLimit(100) }));
    const clients = Array.from({ length: 200 }, (_, at) => sendOne(nodes[at % 3]!.smtp));
    const replies = await Promise.all(clients);
    expect(replies.filter((reply) => reply.startsWith('250 '))).toHaveLength(100);
    expect(replies.filter((reply) => reply.startsWith('421 4.7.0 '))).toHaveLength(100);
    for (const port of cluster.ports) {
      expect(await ask(port, 'ZCARD elemta:ratelimit:ip:127.0.0.1')).toBe('100');
    }
    await sink.until(() => sink.counts().size === 100);
  });

  it('delivers every accepted message even if an SMTP node and a store node are killed', async () => {
    const queue = '{ concurrency: 4, lease: 5s }';
    await startNodes(testYaml({ queue }));
    const accepted = new Set<string>();
    let running = true;
    const client = async (at: number): Promise<void> => {
      for (let turn = at; running; turn++) {
        const reply = await sendOne(nodes[turn % 3]!.smtp).catch(() => '');
        if (reply.startsWith('250 ')) accepted.add(queueIdOf(reply));
        await sleep(20);
      }
    };
    const clients = Array.from({ length: 9 }, (_, at) => client(at));
    await eventually('mail flows', () => accepted.size > 60, 30_000);
    const leader = await cluster.leader();
    await Promise.all([leader.kill(), endProcess(nodes[1]!.child, 'SIGKILL')]);
    const before = accepted.size;
    await eventually('mail flows again', () => accepted.size > before + 60, 30_000);
    running = false;
    await Promise.all(clients);
    const missing = (): number => [...accepted].filter((id) => !sink.counts().has(id)).length;
    await eventually('all accepted mail has arrived', () => missing() === 0, 30_000);
    await eventually('the queue is empty', async () => {
      const { pending, leased } = (await httpJson(nodes[0]!.http, '/queue')) as Record<
        string,
        number
      >;
      return pending === 0 && leased === 0;
    });
    // Duplicates can only come from the worker that was killed between the next hop's 250 and its
    // acknowledgement of the job.
    const duplicates = [...sink.counts()].filter(([, count]) => count > 1);
    expect(duplicates.length).toBeLessThanOrEqual(4);
  });
});
