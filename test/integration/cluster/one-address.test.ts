// examples/haproxy-store.cfg in front of three password-protected nodes, with and without backend
// TLS. Clients that know only the load balancer's address survive a failover.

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
const TRANSPORTS = ['plain', 'tls'] as const;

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
    startBalancer('plain', ports[0]!, cluster.ports);
    startBalancer('tls', ports[1]!, tlsPorts);
  });
  afterAll(async () => {
    for (const balancer of balancers) balancer.kill('SIGKILL');
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });

  /** Starts HAProxy with the example configuration and this test's ports. */
  function startBalancer(
    transport: (typeof TRANSPORTS)[number],
    front: number,
    nodes: readonly number[],
  ): void {
    let text = balancerConfig(front, nodes)
      .replace('maxconn 1000', 'log stdout format raw local0')
      .replace('mode tcp', 'mode tcp\n log global\n option log-health-checks');
    if (transport === 'tls') text = text.replace('#default-server', 'default-server');
    writeFileSync(join(directory, `${transport}.cfg`), text);
    const args = ['-db', '-f', `${transport}.cfg`];
    const balancer = spawn('haproxy', args, { cwd: directory });
    for (const stream of [balancer.stdout, balancer.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        output[transport] += chunk.toString();
      });
    }
    balancers.push(balancer);
  }

  async function increment(at: number): Promise<unknown> {
    const client = await RespClient.connect('127.0.0.1', ports[at]!, 10_000);
    try {
      await client.call(['AUTH', PASSWORD]);
      return await client.call(['INCR', TRANSPORTS[at]!]);
    } catch (cause) {
      throw new Error(`HAProxy says:\n${output[TRANSPORTS[at]!]}`, { cause });
    } finally {
      client.close();
    }
  }

  /** The roles that a new connection sees in INFO, ROLE and HELLO, and the node's Raft state. */
  async function rolesAt(port: number): Promise<string> {
    const client = await RespClient.connect('127.0.0.1', port, 10_000);
    try {
      await client.call(['AUTH', PASSWORD]);
      const info = String(await client.call(['INFO', 'replication', 'raft']));
      const role = String(await client.call(['ROLE']));
      const hello = String(await client.call(['HELLO']));
      const found = [
        /^role:(\w+)/m.exec(info),
        /^(\w+)/.exec(role),
        /role,(\w+)/.exec(hello),
        /raft_state:(\w+)/.exec(info),
      ];
      return found.map((match) => match?.[1]).join(' ');
    } finally {
      client.close();
    }
  }

  async function administer({ port }: Daemon, ...command: string[]): Promise<void> {
    const client = await RespClient.connect('127.0.0.1', port, 30_000);
    await client.call(['AUTH', PASSWORD]);
    await client.call(command).finally(() => client.close());
  }

  it('routes new connections to the leader, and closes none in a leadership transfer', async () => {
    const allSeePrimary = async (): Promise<boolean> => {
      const roles = await Promise.all([0, 0, 0, 1, 1, 1].map((at) => rolesAt(ports[at]!)));
      return roles.every((each) => each === 'master master master Leader');
    };
    await eventually('all connections reach the leader', allSeePrimary);
    const next = cluster.others(leader)[0]!;
    expect(await rolesAt(next.port)).toBe('slave slave replica Follower');
    const workers = await Promise.all(
      [0, 1].map((at) => RespClient.connect('127.0.0.1', ports[at]!, 60_000)),
    );
    for (const worker of workers) await worker.call(['AUTH', PASSWORD]);
    const jobs = workers.map((worker) => worker.call(['BRPOP', 'queue', '0']).catch(String));
    await administer(leader, 'RAFT.TRANSFER', `node-${cluster.daemons.indexOf(next) + 1}`);
    leader = next;
    await eventually('all connections reach the new leader', allSeePrimary);
    await administer(leader, 'LPUSH', 'queue', 'job', 'job');
    for (const job of jobs) expect(await job).toEqual(['queue', 'job']);
    for (const worker of workers) worker.close();
    // A check that times out on a follower's reply would close the connections seconds later.
    expect(output.plain + output.tls).not.toMatch(/timeout.* at step 3/);
  });

  it('closes the connections of a former leader once it is not ready', async () => {
    const client = await RespClient.connect('127.0.0.1', ports[0]!, 60_000);
    await client.call(['AUTH', PASSWORD]);
    const former = leader;
    leader = cluster.others(former)[0]!;
    output.plain = '';
    await administer(former, 'RAFT.TRANSFER', leader.id);
    const name = `node${cluster.daemons.indexOf(former) + 1}`;
    await eventually('it gets no new connections', () =>
      output.plain.includes(`${name} is stopping`),
    );
    expect(client.usable).toBe(true);
    former.pause();
    await eventually('HAProxy closes the connection', () => !client.usable).finally(() =>
      former.resume(),
    );
  });

  it('uses all nodes with report-primary, and refuses no connection in a failover', async () => {
    for (const node of cluster.daemons)
      await administer(node, 'CONFIG', 'SET', 'report-primary', 'yes');
    // The node that the previous test paused may still be a candidate.
    await eventually('a follower reports itself as the primary', async () => {
      return (await rolesAt(cluster.others(leader)[0]!.port)) === 'master master master Follower';
    });
    for (const transport of TRANSPORTS) {
      await eventually(`${transport}: all nodes are up`, () => {
        return output[transport].match(/\d(?= active and)/g)?.at(-1) === '3';
      }).catch((error: Error) => expect.fail(`${error.message}\n${output[transport]}`));
    }
    expect(await Promise.all([increment(0), increment(1)])).toEqual([1, 1]);
    for (const transport of TRANSPORTS) output[transport] = '';
    await leader.kill();
    const name = `node${cluster.daemons.indexOf(leader) + 1}`;
    const expectWritesContinue = async (
      transport: (typeof TRANSPORTS)[number],
      at: number,
    ): Promise<void> => {
      const isDown = (): Promise<unknown> =>
        eventually('it is known to be down', () => output[transport].includes(`${name} is DOWN`));
      // When HAProxy marks a node down, it closes any connection attempt in progress to that node.
      const retryOnce = async (error: Error): Promise<unknown> => {
        await isDown();
        if (!/is DOWN\..* 1 sessions active/.test(output[transport])) throw error;
        return increment(at);
      };
      // The first connection may wait for the new leader, but no connection is refused.
      for (let next = 2; next < 8; next++)
        expect(await increment(at).catch(retryOnce), transport).toBe(next);
      await isDown();
      // HAProxy prints it twice.
      expect(new Set(output[transport].match(/node\d is DOWN/g))).toEqual(
        new Set([`${name} is DOWN`]),
      );
    };
    await Promise.all(TRANSPORTS.map(expectWritesContinue));
  });
});
