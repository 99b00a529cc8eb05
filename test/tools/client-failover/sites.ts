// Three machines with the addresses and certificates of the manual's examples, and a fourth for the
// applications. They run either Helios, or Valkey with a Sentinel on each machine.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { commandsOf } from '../../harness/manual.js';
import { type NetworkHost, PrivateNetwork } from '../../harness/private-network.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { eventually } from '../../harness/waiting.js';

const ADDRESSES = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
/** The plain ports, through which the drill controls the data node and the Sentinel. */
const CONTROL_PORT = 6000;
const SENTINEL_CONTROL_PORT = 6001;
const START_MS_MAX = 60_000;

export interface Machine {
  readonly id: string;
  readonly address: string;
  readonly host: NetworkHost;
  /** The data node comes first. */
  readonly daemons: Daemon[];
}

export interface Site {
  readonly network: PrivateNetwork;
  readonly machines: readonly Machine[];
  readonly applicationHost: NetworkHost;
  transfer(leader: Machine): Promise<unknown>;
  hangDisk(leader: Machine): Promise<unknown>;
  /** Missing if the system has no membership. */
  remove?(leader: Machine, other: Machine): Promise<unknown>;
}

/** Creates `helios-deploy` and `client-shop` in the directory. */
export function issueCertificates(directory: string): void {
  const cli = join(REPOSITORY, 'bin/helios-cli');
  execFileSync(cli, ['init', ...ADDRESSES], { cwd: directory, stdio: 'pipe' });
  execFileSync(cli, ['init', 'add', '--client', 'shop'], { cwd: directory, stdio: 'pipe' });
  const client = join(directory, 'helios-deploy/client-shop');
  cpSync(client, join(directory, 'client-shop'), { recursive: true });
}

export async function ask({ host }: Machine, line: string, port = CONTROL_PORT): Promise<string> {
  const [program, ...args] = host.enter;
  const cli = `timeout 15 redis-cli -p ${port} ${line}`;
  return (await run(program!, [...args, 'sh', '-c', cli])).output.trim();
}

export async function findLeader(machines: readonly Machine[]): Promise<Machine | null> {
  for (const machine of machines) {
    if ((await ask(machine, 'ROLE')).startsWith('master')) return machine;
  }
  return null;
}

async function createMachines(): Promise<Pick<Site, 'network' | 'machines' | 'applicationHost'>> {
  const network = await PrivateNetwork.create();
  const machines: Machine[] = [];
  for (const [i, address] of ADDRESSES.entries()) {
    const host = await network.addHost(address);
    machines.push({ id: `node-${i + 1}`, address, host, daemons: [] });
  }
  return { network, machines, applicationHost: await network.addHost('10.0.0.9') };
}

let launched = 0;

function launch(
  machine: Machine,
  directory: string,
  program: readonly string[],
  flagsFor: (dataDir: string) => readonly string[],
): void {
  const dataDir = join(directory, `data${++launched}`);
  mkdirSync(dataDir);
  const place = { id: machine.id, port: CONTROL_PORT, raftPort: 7000, dataDir };
  const command = [...machine.host.enter, ...program];
  const daemon = new Daemon(place, flagsFor(dataDir), { command });
  machine.daemons.push(daemon);
  daemon.launch();
}

function tlsOptions(directory: string, { id }: Machine): [name: string, value: string][] {
  const etc = join(directory, 'helios-deploy', id, 'etc');
  return [
    ['tls-cert-file', `${etc}/atlasd.pem`],
    ['tls-key-file', `${etc}/atlasd.key`],
    ['tls-ca-cert-file', `${etc}/ca.pem`],
    ['protected-mode', 'no'],
  ];
}

export async function startHelios(directory: string, isCluster: boolean): Promise<Site> {
  const parts = await createMachines();
  const { machines } = parts;
  const peers = machines.map(({ id, address }) => `${id}:${address}:7000`).join();
  for (const machine of machines) {
    launch(machine, directory, FAULT_DAEMON, (dataDir) => [
      `-data-dir=${dataDir}`,
      `-listen=:${CONTROL_PORT}`,
      `-advertise-addr=${machine.address}:${CONTROL_PORT}`,
      '-tls-port=6379',
      '-raft=true',
      `-raft-node-id=${machine.id}`,
      `-raft-addr=${machine.address}:7000`,
      `-raft-peers=${peers}`,
      `-cluster-enabled=${isCluster}`,
      ...tlsOptions(directory, machine).map(([name, value]) => `-${name}=${value}`),
    ]);
  }
  for (const machine of machines) {
    const isReady = async () => (await ask(machine, 'RAFT.READY')) === 'OK';
    await eventually(`${machine.id} is ready`, isReady, START_MS_MAX);
  }
  for (const page of ['docs/deploy/tls.md', 'docs/use/client-examples.md']) {
    const command = commandsOf(page).find((each) => each.includes('ACL SETUSER shop'))!;
    assert.equal(await ask(machines[0]!, command.slice(command.indexOf('ACL'))), 'OK');
  }
  return {
    ...parts,
    transfer: (leader) => ask(leader, 'FAILOVER'),
    hangDisk: (leader) => injectFault(leader.daemons[0]!, 'stall'),
    remove: (leader, other) => ask(other, `RAFT.REMOVEPEER ${leader.id}`),
  };
}

/** The Sentinels have the port of the examples, and suspect the primary after one second. */
export async function startValkey(directory: string, server: string): Promise<Site> {
  const parts = await createMachines();
  const { machines } = parts;
  const [primary] = machines as [Machine];
  const start = (machine: Machine, lines: readonly string[], ...flags: string[]): void =>
    launch(machine, directory, [server], (dataDir) => {
      const common = [
        `dir ${dataDir}`,
        'tls-replication yes',
        'tls-auth-clients no',
        'user shop on >PASSWORD ~* allchannels +@all',
        ...tlsOptions(directory, machine).map((option) => option.join(' ')),
      ];
      writeFileSync(join(dataDir, 'conf'), [...common, ...lines].join('\n'));
      return [join(dataDir, 'conf'), ...flags];
    });
  for (const machine of machines) {
    const role = machine === primary ? [] : [`replicaof ${primary.address} 6380`];
    const durability = ['appendonly yes', 'appendfsync always', 'repl-diskless-sync-delay 0'];
    start(machine, [`port ${CONTROL_PORT}`, 'tls-port 6380', ...durability, ...role]);
  }
  const hasReplicas = async () => /online[\s\S]*online/.test(await ask(primary, 'INFO'));
  await eventually('the replicas are online', hasReplicas, START_MS_MAX);
  for (const machine of machines) {
    const monitor = [
      `sentinel monitor mymaster ${primary.address} 6380 2`,
      'sentinel down-after-milliseconds mymaster 1000',
      'sentinel failover-timeout mymaster 3000',
    ];
    start(machine, [`port ${SENTINEL_CONTROL_PORT}`, 'tls-port 6379', ...monitor], '--sentinel');
  }
  for (const machine of machines) {
    const info = () => ask(machine, 'INFO sentinel', SENTINEL_CONTROL_PORT);
    const knowsAll = async () => (await info()).includes('slaves=2,sentinels=3');
    await eventually('the Sentinels know each other', knowsAll, START_MS_MAX);
  }
  return {
    ...parts,
    transfer: (leader) =>
      ask(leader, 'SENTINEL FAILOVER mymaster COORDINATED', SENTINEL_CONTROL_PORT),
    // With `appendfsync always`, a hanging sync stops the server's only thread.
    hangDisk: async (leader) => leader.daemons[0]!.pause(),
  };
}

export async function stopSite({ machines, network }: Site): Promise<void> {
  await Promise.all(machines.flatMap(({ daemons }) => daemons.map((daemon) => daemon.kill())));
  network.close();
}
