// examples/haproxy-store.cfg in front of three nodes with a password, with and without TLS to the
// nodes: programs that know one address go on when the leader dies.

import { type ChildProcess, spawn } from 'node:child_process';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { certificate } from '../../harness/certificates.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { balancerConfig } from '../../harness/store-balancer.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const PASSWORD = 'secret-of-the-store';
const WAYS = ['plain', 'tls'] as const;

describe.skipIf(!hasPrograms('haproxy'))('HAProxy in front of the store', () => {
  const directory = temporaryDirectory();
  const balancers: ChildProcess[] = [];
  const output = { plain: '', tls: '' };
  let cluster: Cluster;
  let leader: Daemon;
  let ports: number[];

  beforeAll(async () => {
    const { cert, key } = certificate(directory, 'node');
    copyFileSync(cert, join(directory, 'ca.pem'));
    writeFileSync(join(directory, 'client.pem'), readFileSync(cert, 'utf8') + readFileSync(key));
    ports = await freePorts(5);
    const tlsPorts = ports.slice(2);
    const tls = [`-tls-cert-file=${cert}`, `-tls-key-file=${key}`, `-tls-ca-cert-file=${cert}`];
    cluster = await Cluster.prepare(
      [1, 2, 3].map(() => [1, 2, 3]),
      (node) => [`-tls-port=${tlsPorts[node]}`, ...tls],
    );
    leader = await cluster.startAll();
    await ask(leader.port, `CONFIG SET requirepass ${PASSWORD}`);
    start('plain', ports[0]!, cluster.ports);
    start('tls', ports[1]!, tlsPorts);
  });
  afterAll(async () => {
    for (const balancer of balancers) balancer.kill('SIGKILL');
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });

  /** The example with the ports of this test. */
  function start(way: (typeof WAYS)[number], front: number, nodes: readonly number[]): void {
    let text = balancerConfig(front, nodes)
      .replace('maxconn 1000', 'log stdout format raw local0')
      .replace('mode tcp', 'mode tcp\n log global\n option log-health-checks');
    if (way === 'tls') text = text.replace('#default-server', 'default-server');
    writeFileSync(join(directory, `${way}.cfg`), text);
    const args = ['-db', '-f', `${way}.cfg`];
    const balancer = spawn('haproxy', args, { cwd: directory });
    for (const stream of [balancer.stdout, balancer.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        output[way] += chunk.toString();
      });
    }
    balancers.push(balancer);
  }

  async function count(at: number): Promise<unknown> {
    const client = await RespClient.connect('127.0.0.1', ports[at]!, 10_000);
    try {
      await client.call(['AUTH', PASSWORD]);
      return await client.call(['INCR', WAYS[at]!]);
    } catch (cause) {
      throw new Error(`HAProxy says:\n${output[WAYS[at]!]}`, { cause });
    } finally {
      client.close();
    }
  }

  it('the check succeeds at all nodes, and goes on with those that are left', async () => {
    for (const way of WAYS) {
      const passed = /node(\d) succeeded, reason: Layer7 check passed/g;
      await eventually(`${way}: all are ready`, () => {
        return new Set([...output[way].matchAll(passed)].map(([, node]) => node)).size === 3;
      }).catch((error: Error) => expect.fail(`${error.message}\n${output[way]}`));
    }
    expect(await Promise.all([count(0), count(1)])).toEqual([1, 1]);
    await leader.kill();
    const name = `node${cluster.daemons.indexOf(leader) + 1}`;
    const goOn = async (way: (typeof WAYS)[number], at: number): Promise<void> => {
      const isDown = (): Promise<unknown> =>
        eventually('it is known to be down', () => output[way].includes(`${name} is DOWN`));
      // When HAProxy marks a node down, it closes a connection that it is trying there just then.
      const onceMore = async (error: Error): Promise<unknown> => {
        await isDown();
        if (!/is DOWN\..* 1 sessions active/.test(output[way])) throw error;
        return count(at);
      };
      // The first one may wait for the new leader; none is refused.
      for (let next = 2; next < 8; next++) expect(await count(at).catch(onceMore), way).toBe(next);
      await isDown();
      // HAProxy prints it twice.
      expect(new Set(output[way].match(/node\d is DOWN/g))).toEqual(new Set([`${name} is DOWN`]));
    };
    await Promise.all(WAYS.map(goOn));
  });
});
