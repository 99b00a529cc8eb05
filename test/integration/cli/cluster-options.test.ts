// The command line of helios-cluster, its plan and its data directory.

import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { infoText } from '../../../src/config/show.js';
import { planCluster } from '../../../src/programs/cluster/assign-ports.js';
import {
  CLUSTER,
  type LocalClusterOptions,
  loadClusterOptions,
} from '../../../src/programs/cluster/cluster-options.js';
import { atlasSpec, smtpSpec } from '../../../src/programs/cluster/cluster-plan.js';
import {
  prepareDataDirectory,
  resetDataDirectory,
} from '../../../src/programs/cluster/data-directory.js';
import { readyScreen } from '../../../src/programs/cluster/screen.js';

const root = mkdtempSync(join(tmpdir(), 'helios-cluster-options-'));
afterAll(() => rmSync(root, { recursive: true }));

function parse(argv: readonly string[]): LocalClusterOptions {
  const command = loadClusterOptions({ argv, env: {} });
  if (command.do !== 'run') throw new Error(command.do);
  return command.config;
}

describe('options', () => {
  it('have the documented defaults', () => {
    expect(parse([])).toMatchObject({
      nodes: 3,
      smtp: 3,
      ports: [6379, 6380, 6381],
      raftPorts: [7000, 7001, 7002],
      metricsPorts: [9090, 9091, 9092],
      smtpPorts: [2525, 2526, 2527],
      apiPorts: [2580, 2581, 2582],
      smtpMetricsPorts: [8080, 8081, 8082],
      dataDir: './data',
      nextHop: null,
    });
  });

  it('accept a base port, a port list, port 0 and --no-smtp', () => {
    const options = parse(['--nodes=2', '--base-port', '7,9', '--no-smtp']);
    expect(options).toMatchObject({ nodes: 2, ports: [7, 9], smtp: 0, smtpPorts: [] });
    const free = parse(['--ports-from=0', '--base-port=5']);
    expect(free).toMatchObject({ ports: [5, 6, 7], raftPorts: [0, 0, 0], sinkPort: [0] });
    expect(parse(['--next-hop', 'mx:25']).nextHop).toEqual({ host: 'mx', port: 25 });
  });

  it('plans two shards', async () => {
    const plan = await planCluster(parse(['--shards=2', '--nodes=2', '--ports-from=0']));
    expect(plan.atlas.map(({ shard }) => shard)).toEqual([0, 0, 1, 1]);
  });

  it.each([
    ['--groups=2', '-groups'],
    ['--shards=5', '-shards: 5 is out of range'],
    ['--nodes=0', '-nodes: 0 is out of range; expected a whole number from 1 to 9'],
    ['--base-port=1,2', '-base-port: has 2 ports for 3 nodes; expected one per node'],
    ['--base-port=70000', '-base-port: 70000 is out of range; expected a whole number from 0'],
    ['--next-hop=mx', '-next-hop: "mx" has no port; expected host:port'],
    ['--node=1', '-node: unknown option (did you mean "-nodes"?)'],
    ['--ports-from=9', '-ports-from: "9" is not known'],
  ])('reject %s', (word, message) => {
    expect(() => parse([word])).toThrow(message);
  });

  it('are all listed in --help', () => {
    for (const name of ['-nodes', '-base-port', '-reset', '-next-hop', '-ports-from']) {
      expect(infoText(CLUSTER, { do: 'help' })).toContain(name);
    }
  });
});

describe('plan', () => {
  it('replaces a default Raft port that is in use, but fails on a configured port', async () => {
    const holder = createServer();
    await new Promise<void>((done) => holder.listen(0, '127.0.0.1', done));
    const address = holder.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    const options = parse(['--ports-from=0', `--base-port=0,${port},0`]);
    await expect(planCluster(options)).rejects.toThrow(
      `node-2: port ${port} cannot be used (it is taken); use --base-port to choose another`,
    );
    const byDefault = { ...parse(['--ports-from=0', '--nodes=1']), raftPorts: [port] };
    expect((await planCluster(byDefault)).atlas[0]!.raftPort).not.toBe(port);
    const chosen = parse(['--ports-from=0', '--nodes=1', `--raft-base-port=${port}`]);
    await expect(planCluster(chosen)).rejects.toThrow('use --raft-base-port');
    await new Promise((done) => holder.close(done));
  });

  it('gives each process its own ports, all peers, and a preferred store', async () => {
    const plan = await planCluster(parse(['--ports-from=0', `--data-dir=${root}`]));
    const ports = [
      ...plan.atlas.flatMap((node) => [node.port, node.raftPort, node.metricsPort]),
      ...plan.smtp.flatMap((node) => [node.port, node.metricsPort]),
      plan.mailbox?.port ?? 0,
    ];
    expect(new Set(ports).size).toBe(16);
    const programs = { atlasd: 'A', smtp: 'S' };
    const second = plan.atlas[1];
    const mail = plan.smtp[1];
    if (second === undefined || mail === undefined) throw new Error('no second node');
    const atlas = atlasSpec(plan, second, programs);
    expect(atlas.argv).toContain(`-raft-addr=127.0.0.1:${second.raftPort}`);
    expect(atlas.env.HELIOS_RAFT_PEERS?.split(',')).toHaveLength(3);
    expect(atlas.logFile).toBe(join(root, 'node2', 'atlasd.log'));
    const smtp = smtpSpec(plan, mail, programs);
    expect(smtp.env.VALKEY_URL).toMatch(new RegExp(`^valkey://127\\.0\\.0\\.1:${second.port},`));
    expect(smtp.env.NEXT_HOP_PORT).toBe(String(plan.mailbox?.port));
    const pids = new Map([['node-2', 4711]]);
    const screen = readyScreen({
      plan,
      leaders: ['node-2'],
      dashboard: 'http://127.0.0.1:8443/',
      pids,
    });
    expect(screen).toContain('kill -9 4711');
    expect(screen).toContain(`redis-cli -p ${plan.atlas[0]?.port} SET mykey "hello cluster"`);
    expect(screen.split('\n').length).toBeLessThan(45);
  });

  it('gives all processes the password, and shows it nowhere', async () => {
    const flags = ['--ports-from=0', '--requirepass=p@ss', `--data-dir=${root}`];
    const plan = await planCluster(parse(flags));
    const programs = { atlasd: 'A', smtp: 'S' };
    const atlas = atlasSpec(plan, plan.atlas[0]!, programs);
    expect(atlas.env.HELIOS_REQUIREPASS).toBe('p@ss');
    expect(atlas.argv.join(' ')).not.toContain('p@ss');
    const smtp = smtpSpec(plan, plan.smtp[0]!, programs);
    expect(smtp.env.VALKEY_URL).toMatch(/^valkey:\/\/:p%40ss@127/);
    const screen = readyScreen({
      plan,
      leaders: ['node-1'],
      dashboard: 'http://127.0.0.1:8443/',
      pids: new Map(),
    });
    expect(screen).toContain('export REDISCLI_AUTH=');
    expect(screen).not.toContain('p@ss');
  });
});

describe('the data directory', () => {
  it('is deleted by --reset only if helios-cluster created it', () => {
    const ours = join(root, 'ours');
    prepareDataDirectory(ours);
    writeFileSync(join(ours, 'x'), '');
    prepareDataDirectory(ours);
    resetDataDirectory(ours);
    expect(existsSync(join(ours, 'x'))).toBe(false);
    resetDataDirectory(ours);

    const foreign = join(root, 'foreign');
    mkdirSync(foreign);
    writeFileSync(join(foreign, 'x'), '');
    prepareDataDirectory(foreign);
    expect(() => resetDataDirectory(foreign)).toThrow('was not made by helios-cluster');
    expect(existsSync(join(foreign, 'x'))).toBe(true);
  });
});
