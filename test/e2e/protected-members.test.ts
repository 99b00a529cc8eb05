// Protected mode on the Raft port, with each node on a host of its own in a private network.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ATLASD, Daemon } from '../harness/daemon.js';
import {
  hasPrivateNetworks,
  type NetworkHost,
  PrivateNetwork,
} from '../harness/private-network.js';
import { hasPrograms, run } from '../harness/programs.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually, sleep } from '../harness/waiting.js';

const PEERS = '-raft-peers=node-1:10.78.0.1:7000,node-2:10.78.0.2:7000';
const UNPROTECTED = '-protected-mode=no';
const refusalBy = (id: string): string => `${id} has no cluster secret, so protected mode`;

describe.skipIf(!hasPrivateNetworks() || !hasPrograms('redis-cli'))('without a secret', () => {
  const daemons: Daemon[] = [];
  let directory: string;
  let network: PrivateNetwork;
  let hosts: NetworkHost[];

  beforeEach(async () => {
    directory = temporaryDirectory();
    network = await PrivateNetwork.create();
    hosts = [await network.addHost('10.78.0.1'), await network.addHost('10.78.0.2')];
  });

  afterEach(async () => {
    await Promise.all(daemons.splice(0).map((daemon) => daemon.kill()));
    network.close();
    rmSync(directory, { recursive: true, force: true });
  });

  function launch(number: number, ...flags: readonly string[]): Daemon {
    const id = `node-${number}`;
    const place = { id, port: 6379, raftPort: 7000, dataDir: join(directory, id) };
    const common = [
      '-raft',
      `-raft-node-id=${id}`,
      `-raft-addr=10.78.0.${number}:7000`,
      `-data-dir=${place.dataDir}`,
      '-listen=:6379',
      '-requirepass=pw',
    ];
    const command = [...hosts[number - 1]!.enter, ATLASD];
    const file = flags.filter((flag) => flag.endsWith('.conf'));
    const options = flags.filter((flag) => !file.includes(flag));
    const daemon = new Daemon(place, [...file, ...common, ...options], { command });
    daemons.push(daemon);
    daemon.launch();
    return daemon;
  }

  async function ask(number: number, line: string): Promise<string> {
    const [program, ...args] = [...hosts[number - 1]!.enter, 'redis-cli', ...line.split(' ')];
    const { output } = await run(program!, args, { env: { REDISCLI_AUTH: 'pw' }, msMax: 60_000 });
    return output.trim();
  }

  /** Polls less often than `eventually`, because each check starts a process. */
  function answers(number: number, line: string, expected: string): Promise<unknown> {
    const check = async (): Promise<boolean> =>
      (await ask(number, line)) === expected || sleep(250).then(() => false);
    return eventually(`node-${number} answers ${line} with ${expected}`, check, 60_000);
  }

  it('new nodes on two hosts say why they form no cluster', async () => {
    const nodes = [launch(1, PEERS), launch(2, PEERS)];
    for (const node of nodes) {
      await node.prints(refusalBy('node-1'));
      await node.prints(refusalBy('node-2'));
    }
    expect(await ask(1, 'RAFT.READY')).not.toBe('OK');
  });

  it('protected-mode no in a redis.conf opens the Raft port only with the flag', async () => {
    const file = join(directory, 'redis.conf');
    writeFileSync(file, 'protected-mode no\n');
    launch(1, PEERS, file, UNPROTECTED);
    const copied = launch(2, PEERS, file);
    await copied.prints(refusalBy('node-2'));
    await copied.kill();
    launch(2, PEERS, file, UNPROTECTED);
    await answers(2, 'SET key value', 'OK');
  });

  it('a cluster forms with protected mode off, and restarts with it on', async () => {
    const nodes = [launch(1, PEERS, UNPROTECTED), launch(2, PEERS, UNPROTECTED)];
    await answers(1, 'SET key before', 'OK');
    await answers(2, 'GET key', 'before');
    await Promise.all(nodes.map((node) => node.kill()));
    launch(1, PEERS);
    launch(2, PEERS);
    await answers(2, 'SET key after', 'OK');
    expect(await ask(1, 'GET key')).toBe('after');
  });

  it('another host adds an empty node only once its protected mode is off', async () => {
    launch(1, '-raft-bootstrap');
    const empty = launch(2, '-raft-bootstrap');
    await answers(1, 'SET key value', 'OK');
    await answers(2, 'RAFT.READY', 'OK');
    const addPeer = 'RAFT.ADDPEER node-2 10.78.0.2:7000';
    expect(await ask(1, addPeer)).toContain(refusalBy('node-2'));
    await empty.kill();
    launch(2, '-raft-bootstrap', UNPROTECTED);
    await answers(2, 'RAFT.READY', 'OK');
    await ask(1, addPeer);
    await answers(2, 'GET key', 'value');
  });

  it('a node joins through a seed node that proves the password', async () => {
    launch(1, '-raft-bootstrap', '-gateway-listen=:8443');
    launch(2, '-raft-seed-nodes=10.78.0.1:8443');
    await answers(1, 'SET key value', 'OK');
    await answers(2, 'GET key', 'value');
  });
});
