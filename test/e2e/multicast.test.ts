// Multicast discovery with each program on a host of its own. No program is given an address. All
// of them run in a private network, and the tests build on each other.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { keySlot } from '../../src/base/protocol/key-slot.js';
import { ATLASD, Daemon } from '../harness/daemon.js';
import {
  hasPrivateNetworks,
  type NetworkHost,
  PrivateNetwork,
} from '../harness/private-network.js';
import { hasPrograms, type ProcessResult, run } from '../harness/programs.js';
import { REPOSITORY } from '../harness/repository.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually, sleep } from '../harness/waiting.js';

const SECRET = 'a discovery secret for tests';
const CLIENT_ENV = { VALKEY_URL: 'valkey+mdns://:pw@helios', STORE_DISCOVERY_SECRET: SECRET };
const MEMBER_FLAGS = [
  '-raft',
  '-discovery-mdns',
  '-requirepass=pw',
  '-cluster-secret=members',
  '-raft-bootstrap-grace=1ms',
  '-raft-election-timeout=1s',
];
const LIBRARY_PROGRAM = `
  import { connectStore } from 'helios-atlas/store';
  const { VALKEY_URL, STORE_DISCOVERY_SECRET: discoverySecret } = process.env;
  const store = await connectStore(VALKEY_URL, { discoverySecret, connectTimeoutMs: 30000 });
  for (const key of ['a', 'b']) console.log(await store.command('set', key, 1));
  store.close();`;

/** Polls less often than `eventually`, because each check starts a process. */
async function poll(what: string, check: () => Promise<boolean>): Promise<void> {
  await eventually(what, async () => (await check()) || sleep(500).then(() => false));
}

describe.skipIf(!hasPrivateNetworks() || !hasPrograms('redis-cli'))('multicast discovery', () => {
  const hosts = new Map<Daemon, NetworkHost>();
  const members: Daemon[] = [];
  let directory: string;
  let network: PrivateNetwork;
  let mail: Daemon;
  let outsider: Daemon;

  async function addDaemon(
    id: string,
    command: readonly string[],
    env: NodeJS.ProcessEnv,
  ): Promise<Daemon> {
    const host = await network.addHost(`10.77.0.${hosts.size + 1}`);
    const place = { id, port: 6379, raftPort: 7000, dataDir: join(directory, id) };
    const daemon = new Daemon(place, [], { command: [...host.enter, ...command], env });
    hosts.set(daemon, host);
    return daemon;
  }

  function addNode(id: string, secret: string, ...flags: readonly string[]): Promise<Daemon> {
    const nodeFlags = [`-raft-node-id=${id}`, `-data-dir=${join(directory, id)}`];
    return addDaemon(id, [ATLASD, ...MEMBER_FLAGS, ...nodeFlags, ...flags], {
      HELIOS_DISCOVERY_SECRET: secret,
    });
  }

  function runOnHostOf(daemon: Daemon, ...command: readonly string[]): Promise<ProcessResult> {
    const [program, ...args] = [...hosts.get(daemon)!.enter, ...command];
    return run(program!, args, { env: { ...CLIENT_ENV, REDISCLI_AUTH: 'pw' }, msMax: 60_000 });
  }

  const ask = async (node: Daemon, line: string): Promise<string> =>
    (await runOnHostOf(node, 'redis-cli', ...line.split(' '))).output.trim();
  const cli = (...args: readonly string[]): Promise<ProcessResult> =>
    runOnHostOf(outsider, join(REPOSITORY, 'bin/helios-cli'), ...args);

  async function waitForThreeVoters(address: string): Promise<void> {
    for (const node of members) await node.prints('Ready to accept connections');
    const voter = new RegExp(`role=(?:leader|voter) addr=${address}:7000 .*connected=yes`, 'g');
    await poll('three voters', async () => {
      return (await ask(members[0]!, 'RAFT.LISTPEERS')).match(voter)?.length === 3;
    });
  }

  async function waitForMailHeartbeat(): Promise<void> {
    const heartbeat = (): Promise<string> =>
      ask(members[1]!, '-c HGET helios:mail:{cluster}:nodes mx');
    const before = await heartbeat();
    await poll('a new heartbeat', async () => {
      const now = await heartbeat();
      return now !== before && now.includes('smtp_port');
    });
  }

  beforeAll(async () => {
    directory = temporaryDirectory();
    network = await PrivateNetwork.create();
    members.push(await addNode('n1', SECRET, '-raft-bootstrap'));
    for (const id of ['n2', 'n3']) members.push(await addNode(id, SECRET));
    outsider = await addNode('outsider', 'the secret of another cluster', '-raft-bootstrap');
    const flags = [
      '-node-id=mx',
      '-smtp-host=0.0.0.0',
      '-next-hop-dns=127.0.0.1:9',
      '-store-command-timeout=3s',
    ];
    mail = await addDaemon('mx', [join(REPOSITORY, 'bin/helios-smtp'), ...flags], CLIENT_ENV);
  });

  afterEach(({ task }) => {
    if (task.result?.state !== 'fail') return;
    for (const { id, output } of hosts.keys()) console.error(`${id}:\n${output}`);
  });

  afterAll(async () => {
    await Promise.all([...hosts.keys()].map((daemon) => daemon.kill()));
    network.close();
    rmSync(directory, { recursive: true });
  });

  it('ignores a node with another secret, and starts no cluster without bootstrap', async () => {
    const early = [members[1]!, members[2]!, mail];
    for (const daemon of [outsider, ...early]) daemon.launch();
    await outsider.prints('Ready to accept connections');
    for (const daemon of early) {
      await daemon.prints('10.77.0.4:6379: discovery challenge failed');
      expect(daemon.output).not.toMatch(/Entering leader state|Store connected/);
    }
  });

  it('forms one system of three store nodes and an SMTP node', async () => {
    members[0]!.launch();
    await waitForThreeVoters('10.77.0.[123]');
    await waitForMailHeartbeat();
    expect((await cli('smtp', 'test')).output).toContain('Passed: 1 node');
    expect(await ask(members[0]!, 'SET kept yes')).toBe('OK');
    expect(await ask(outsider, 'RAFT.LISTPEERS')).toMatch(/^id=outsider .*$/);
    expect(await ask(outsider, 'DBSIZE')).toBe('0');
    expect(await outsider.end('SIGTERM')).toBe(0);
  });

  it('recovers when all store nodes restart with new addresses', async () => {
    await Promise.all(members.map((node) => node.kill()));
    for (const [at, node] of members.entries()) {
      hosts.get(node)!.setAddress(`10.77.0.${21 + at}`);
      node.launch();
    }
    await waitForThreeVoters('10.77.0.2[123]');
    await waitForMailHeartbeat();
  });

  it('lets a wiped bootstrap node rejoin instead of starting a second cluster', async () => {
    const first = members[0]!;
    await first.kill();
    rmSync(first.dataDir, { recursive: true });
    hosts.get(first)!.setAddress('10.77.0.24');
    first.launch();
    await waitForThreeVoters('10.77.0.2[234]');
    expect(first.output).not.toContain('bootstrapping');
    expect(await ask(first, 'GET kept')).toBe('yes');
  });

  it('keeps a shard with another name apart, and lets the libraries use both shards', async () => {
    const shard = await addNode('s1', SECRET, '-raft-bootstrap', '-discovery-name=second');
    shard.launch();
    await shard.prints('Ready to accept connections');
    expect(await cli('shards', 'add', '10.77.0.6:6379')).toMatchObject({ code: 0 });
    await ask(members[0]!, `GROUPS MOVE ${keySlot('a')} 10.77.0.6:6379`);
    await poll('the slot has moved', async () => (await ask(shard, 'EXISTS a')) === '0');
    const { output } = await runOnHostOf(
      mail,
      process.execPath,
      '--input-type=module',
      '-e',
      LIBRARY_PROGRAM,
    );
    expect(output).toBe('OK\nOK\n');
    expect(await ask(shard, 'KEYS [ab]')).toBe('a');
    await waitForMailHeartbeat();
    expect([...hosts.keys()].flatMap(({ errorLines }) => errorLines)).toEqual([]);
  });
});
