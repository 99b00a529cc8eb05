// Valid and invalid configurations, with their exact effects and error messages.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { isWildcard } from '../../../../src/config/endpoint.js';
import { ConfigError } from '../../../../src/config/problem.js';
import { type Config, loadConfig } from '../../../../src/store/settings/load.js';

const directory = mkdtempSync(join(tmpdir(), 'helios-config-'));
afterAll(() => rmSync(directory, { recursive: true }));

type Env = Record<string, string>;

function load(argv: readonly string[], env: Env = {}): Config {
  const command = loadConfig({ argv, env });
  if (command.do !== 'run' && command.do !== 'check') throw new Error(command.do);
  return command.config;
}

function problems(argv: readonly string[], env: Env = {}): readonly string[] {
  try {
    load(argv, env);
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
  return [];
}

function writeYaml(text: string | Buffer): string {
  const file = join(directory, 'c.yaml');
  writeFileSync(file, text);
  return file;
}

function yamlProblems(text: string | Buffer): readonly string[] {
  return problems([`-config=${writeYaml(text)}`]).map((line) => line.replace(`${directory}/`, ''));
}

const PEERS = 'node-2:127.0.0.1:7001,node-3:127.0.0.1:7002';

describe('the quick start', () => {
  const pairs = [
    ['data-dir', './data/node1'],
    ['listen', ':6379'],
    ['raft', 'true'],
    ['raft-node-id', 'node-1'],
    ['raft-addr', '127.0.0.1:7000'],
    ['raft-data-dir', './data/node1/raft'],
  ] as const;
  const forms: ReadonlyArray<readonly [string, string[]]> = [
    ['one dash and =', pairs.map(([name, value]) => `-${name}=${value}`)],
    ['two dashes and =', pairs.map(([name, value]) => `--${name}=${value}`)],
    ['one dash and space', pairs.flatMap(([name, value]) => [`-${name}`, value])],
    ['two dashes and space', pairs.flatMap(([name, value]) => [`--${name}`, value])],
  ];
  it.each(forms)('reads %s', (_, argv) => {
    const config = load(argv, { HELIOS_RAFT_PEERS: PEERS });
    expect(config).toMatchObject({
      dataDir: './data/node1',
      listen: { host: '', port: 6379 },
      raftEnabled: true,
      raftNodeId: 'node-1',
      raftAddr: { host: '127.0.0.1', port: 7000 },
      raftAdvertiseAddr: { host: '127.0.0.1', port: 7000 },
      raftDataDir: './data/node1/raft',
      gatewayListen: null,
      metricsEnabled: false,
    });
    expect(config.raftMembers.map((peer) => peer.id)).toEqual(['node-1', 'node-2', 'node-3']);
    expect(config.origins.listen).toMatchObject({ source: 'flag', label: '-listen' });
    expect(config.origins.raftPeers).toMatchObject({ source: 'env', label: 'HELIOS_RAFT_PEERS' });
    expect(config.origins.aofFsync.source).toBe('default');
  });

  it.each([1, 2, 3])('reads cluster-configs/cluster-node%i.yaml', (n) => {
    const config = load([`-config=cluster-configs/cluster-node${n}.yaml`]);
    expect(config).toMatchObject({
      dataDir: `./data/node${n}`,
      listen: { host: '', port: 6378 + n },
      aofFsync: 'every',
      snapshotIntervalCmds: 10_000,
      snapshotIntervalTime: 300_000,
      raftEnabled: true,
      raftNodeId: `node-${n}`,
      raftAddr: { host: '127.0.0.1', port: 6999 + n },
      raftHeartbeatTimeout: 100,
      raftElectionTimeout: 500,
      raftSnapshotThreshold: 10_000,
      gatewayListen: { host: '', port: 8442 + n },
      metricsEnabled: true,
      metricsPort: { host: '', port: 9089 + n },
      logLevel: 'info',
    });
    expect(config.raftMembers.map(({ address }) => address.port)).toEqual([7000, 7001, 7002]);
    expect(config.raftPeers).toHaveLength(2);
  });

  it.each([
    [6381, ['-raft-addr=127.0.0.1:7002', '-raft-peers=a:localhost:7000,b:127.0.0.1:7001']],
    [6380, ['-raft-addr=:7001', '-raft-seed-nodes=localhost:8080', '-raft-advertise-addr=h:7001']],
    [6379, ['-raft-addr=127.0.0.1:7002', '-raft-peers=a:10.0.0.1:7000']],
    [6379, ['-raft-addr=10.0.0.2:7002', '-raft-peers=a:127.0.0.1:7000']],
    [6379, ['-raft-addr=127.0.0.1:7002']],
    [6382, ['-raft-addr=:7003', '-http-addr=:8083', '-raft-advertise-addr=h:7003']],
    [6379, ['-raft-addr=:7003', '-http-addr=:8083', '-raft-seed-nodes=10.0.0.1:8080']],
    [6379, ['-raft-addr=127.0.0.1:9002', '-raft-peers=a:127.0.0.1:9000']],
    [1, ['-raft-addr=127.0.0.1:7002', '-raft-peers=a:127.0.0.1:7000', '-listen=:1']],
  ])('clients connect to port %i with %j', (port, argv) => {
    const config = load(['-raft', '-raft-node-id=c', ...argv]);
    expect(config.listen).toEqual({ host: '', port });
    expect(config.advertiseAddr.port).toBe(port);
  });

  it('reads a RivetQ configuration for a bootstrap node', () => {
    const cluster = '{enabled: true, node_id: node1, raft_addr: ":7000", bootstrap: true}';
    const config = load([`-config=${writeYaml(`cluster: ${cluster}`)}`, '--grpc-addr=:9090']);
    expect(config.gatewayListen).toEqual({ host: '', port: 8080 });
    expect(config.raftAdvertiseAddr.port).toBe(7000);
    expect(isWildcard(config.raftAdvertiseAddr.host)).toBe(false);
    expect(config.notes).toEqual([
      expect.stringMatching(/is all interfaces; other members connect to .*:7000 unless/),
    ]);
    expect(load(['--http-addr=:8081', '-raft-bootstrap']).gatewayListen?.port).toBe(8081);
    expect(load(['-raft-bootstrap']).gatewayListen).toBeNull();
  });

  it('removes the local node from the peer list and advertises the address from that entry', () => {
    const env = { HELIOS_RAFT_PEERS: 'node-1:helios-node1:7000,node-2:[::1]:7001' };
    const config = load(['-raft', '-raft-node-id=node-1', '-raft-addr=:7000'], env);
    expect(config.raftPeers).toEqual([{ id: 'node-2', address: { host: '::1', port: 7001 } }]);
    expect(config.raftAdvertiseAddr).toEqual({ host: 'helios-node1', port: 7000 });
    expect(config.advertiseAddr).toEqual({ host: 'helios-node1', port: 6379 });
  });

  it('distinguishes an explicit single-node cluster from a node that waits to be contacted', () => {
    const argv = ['-raft=true', '-raft-node-id=node-1'];
    expect(load(argv).raftMembers).toEqual([]);
    expect(load([...argv, '-raft-peers=node-1:127.0.0.1:7000']).raftMembers).toHaveLength(1);
  });
});

describe('configuration loading', () => {
  it('prefers flags over variables over the file over defaults', () => {
    const file = writeYaml('atlas: {listen: ":1", data_dir: f, maxclients: 7}');
    const env = { HELIOS_CONFIG: file, HELIOS_LISTEN: ':2', HELIOS_DATA_DIR: 'e' };
    const config = load(['-listen=:3'], env);
    expect(config.listen.port).toBe(3);
    expect(config.dataDir).toBe('e');
    expect(config.maxclients).toBe(7);
    expect(config.timeout).toBe(0);
    expect(config.origins.maxclients.label).toBe(`${file}:1:48: atlas.maxclients`);
  });

  it('ignores unrelated HELIOS_ variables, such as those that Kubernetes sets', () => {
    const env = { HELIOS_PORT: 'tcp://10.0.0.1:6379', HELIOS_SERVICE_HOST: '10.0.0.1' };
    expect(problems([], env)).toEqual([]);
  });

  it('strips the trailing CR from variables in a Windows env file', () => {
    const env = { HELIOS_LISTEN: ':7\r', HELIOS_REQUIREPASS: 'secret\r', HELIOS_DATA_DIR: '\r' };
    expect(load([], env)).toMatchObject({ listen: { port: 7 }, requirepass: 'secret' });
  });

  it('ignores Kubernetes service variables that collide with setting names', () => {
    const env = {
      HELIOS_METRICS_PORT: 'tcp://10.0.0.7:9090',
      HELIOS_METRIC_PORT: 'tcp://10.0.0.8:9090',
      HELIOS_METRICS_SERVICE_HOST: '10.0.0.7',
      HELIOS_METRICS_SERVICE_PORT_HTTP: '9090',
      HELIOS_METRICS_PORT_9090_TCP: 'tcp://10.0.0.7:9090',
      HELIOS_METRICS_PORT_9090_TCP_ADDR: '10.0.0.7',
      HELIOS_TLS_PORT: 'udp://[fd00::7]:53',
    };
    const config = load([], env);
    expect(config.origins.metricsPort.source).toBe('default');
    expect(config.notes).toEqual([
      'HELIOS_METRICS_PORT, HELIOS_TLS_PORT: ignored, since Kubernetes sets it for a service of that name',
    ]);
    expect(problems([], { HELIOS_METRICS_PORT: 'tcp:9090x' })).toHaveLength(1);
    expect(problems([], { HELIOS_METRICS_PROT: '9090' })).toHaveLength(1);
  });

  it('takes the last of a repeated flag, and booleans in all forms', () => {
    const argv = ['-raft-node-id=a', '-raft-node-id=b'];
    for (const on of [['-raft'], ['-raft=1'], ['--raft', 'T'], ['--raft=yes']]) {
      expect(load([...argv, ...on])).toMatchObject({ raftEnabled: true, raftNodeId: 'b' });
    }
    for (const off of [['-no-raft'], ['-raft=false'], ['--raft', '0']]) {
      expect(load([...argv, ...off]).raftEnabled).toBe(false);
    }
  });

  it('reads metrics_port in each form and turns metrics on with it', () => {
    for (const text of ['9091', '":9091"', '"*:9091"']) {
      const config = load([`-config=${writeYaml(`observability: {metrics_port: ${text}}`)}`]);
      expect(config).toMatchObject({ metricsEnabled: true, metricsPort: { host: '', port: 9091 } });
    }
  });
});

describe('options of redis-server', () => {
  it('are parsed from a typical command line', () => {
    const line =
      '--port 6380 --bind 127.0.0.1 --dir /x --appendonly yes --appendfsync everysec ' +
      '--maxmemory 512mb --maxmemory-policy allkeys-lru --requirepass pw --maxclients 99 ' +
      '--loglevel notice --logfile /l --save 900 1 300 10';
    const config = load(line.split(' '));
    expect(config).toMatchObject({
      listen: { host: '127.0.0.1', port: 6380 },
      dataDir: '/x',
      aofFsync: 'every',
      maxmemory: 512 * 1024 ** 2,
      maxmemoryPolicy: 'allkeys-lru',
      requirepass: 'pw',
      maxclients: 99,
      logLevel: 'info',
      logFile: '/l',
    });
    expect(config.notes).toHaveLength(2);
    expect(config.notes[1]).toMatch(
      /^--save: has no effect: snapshots follow -snapshot-interval-cmds/,
    );
  });

  it('may follow the program name and contain comments, as Docker Compose passes them', () => {
    const folded = '--appendonly yes # Persistence enabled --maxmemory 512mb # Memory limit';
    for (const program of ['valkey-server', '/usr/bin/redis-server', '/app/helios-atlasd']) {
      const config = load([program, ...folded.split(' ')]);
      expect(config).toMatchObject({ maxmemory: 512 * 1024 ** 2, notes: [] });
    }
    expect(load(['valkey-server', '--requirepass', '#1']).requirepass).toBe('#1');
    expect(load(['-data-dir=/srv/helios-atlasd']).dataDir).toBe('/srv/helios-atlasd');
    expect(problems(['valkey-cli', '--maxmemory', '1gb'])).toHaveLength(1);
  });

  it('produce no note for --save "", --bind * and other defaults', () => {
    const config = load(['--save', '', '--bind', '*', '-::*', '--protected-mode', 'no']);
    expect(config.listen).toEqual({ host: '', port: 6379 });
    expect(config.notes).toEqual([]);
  });

  it('produce a note if they have no effect', () => {
    const { notes } = load(['--hz', '50', '--replica-lazy-flush', 'yes']);
    expect(notes).toEqual([
      expect.stringMatching(/^--hz: has no effect: /),
      expect.stringMatching(/^--replica-lazy-flush: has no effect: /),
    ]);
  });

  it('accept a number of databases only as a Redis option, which has no effect', () => {
    expect(load(['--databases', '16']).notes).toEqual([]);
    expect(load(['--databases', '64']).notes).toEqual([
      '--databases: has no effect: there are always 16 databases',
    ]);
    expect(problems([], { HELIOS_DATABASES: '16' })).toEqual([
      'HELIOS_DATABASES: has been removed; there are always 16 databases',
    ]);
  });

  it.each([
    ['--appendonly', 'no'],
    ['--appendfsync', 'everysec'],
    ['--appendfsync', 'NO'],
  ])('keep durability despite %s %s, with a note', (option, value) => {
    const config = load([option, value]);
    expect(config.aofFsync).toBe('every');
    expect(config.notes).toEqual([`${option}: has no effect: to lower durability, set -aof-fsync`]);
    expect(load([option, value, '-aof-fsync=interval']).aofFsync).toBe('interval');
  });

  it.each([
    [['--replicaof', 'h', '1'], '--replicaof: not supported: use -raft=true with -raft-peers'],
    [
      ['--hz', 'fast'],
      '--hz: "fast" is not a whole number; expected a whole number from 0 to 2147483647',
    ],
    [['-listen=:1', '--port', '2'], '--port: conflicts with -listen; expected only one of them'],
    [
      ['-aof-fsync=none', '--appendfsync', 'always'],
      '--appendfsync: conflicts with -aof-fsync; expected only one of them',
    ],
    [
      ['--port', '70000'],
      '--port: "70000" is not a port; expected host:port, or :port for all interfaces',
    ],
  ])('are rejected if invalid: %j', (argv, message) => {
    expect(problems(argv)).toEqual([message]);
  });
});

const PEERS_EXPECTED = 'id:host:port, such as node-2:127.0.0.1:7001, separated by commas';
const DURATION = 'with a unit as in 100ms, 5s, 1h30m or 500us';

describe('flag and environment validation', () => {
  it.each([
    ['-lisen=:1', '-lisen: unknown option (did you mean "-listen"?); see --help'],
    ['--dta_dir', '-dta_dir: unknown option (did you mean "-data-dir"?); see --help'],
    ['-wumpus', '-wumpus: unknown option; see --help'],
    ['redis.conf', 'configuration file: cannot read redis.conf (ENOENT)'],
    ['word', '"word": is not an option; expected -name=value or --name value'],
    ['-listen', '-listen: has no value; expected -listen=value'],
    ['-raft=maybe', '-raft: "maybe" is not a boolean; expected true or false'],
    [
      '-listen=6379x',
      '-listen: "6379x" has no port; expected host:port, or :port for all interfaces',
    ],
    [
      '-listen=::1:6379',
      '-listen: "::1:6379" has more than one colon; put IPv6 in brackets; expected host:port, ' +
        'or :port for all interfaces',
    ],
    [
      '-write-timeout=5',
      `-write-timeout: "5" has no unit; expected a duration from 10ms to 1h, ${DURATION}`,
    ],
    [
      '-write-timeout=2h',
      `-write-timeout: 2h is out of range; expected a duration from 10ms to 1h, ${DURATION}`,
    ],
    [
      '-maxclients=0',
      '-maxclients: 0 is out of range; expected a whole number from 1 to 4294967295',
    ],
    ['-data-dir=', '-data-dir: is empty; expected a directory or file name'],
    ['-config=/nonexistent', '-config: cannot read "/nonexistent" (ENOENT); expected a YAML file'],
    [
      '-aof-fsync=evry',
      '-aof-fsync: "evry" is not known (did you mean "every"?); expected one of every, interval, ' +
        'none (also everysec, always, no)',
    ],
    [
      '-raft-node-id=node 1',
      '-raft-node-id: "node 1" is not a node id; expected up to 64 letters, digits, dots, dashes ' +
        'or underscores, such as node-1',
    ],
  ])('rejects %s', (flag, message) => {
    expect(problems([flag])).toEqual([message]);
  });

  it.each([
    ['127.0.0.1:7001', '"127.0.0.1:7001" is not a peer: it has no node id'],
    ['node-2', '"node-2" is not a peer: it has no node id'],
    ['node-2:h:99999', '"node-2:h:99999" is not a peer: "99999" is not a port'],
    ['node-2=h:7001', '"node-2=h:7001" is not a peer: it has no node id'],
    [
      'node-2:256.0.0.1:1',
      '"node-2:256.0.0.1:1" is not a peer: "256.0.0.1" is not a host name or IP address',
    ],
  ])('rejects the peer %s', (text, message) => {
    expect(problems([], { HELIOS_RAFT_PEERS: text })).toEqual([
      `HELIOS_RAFT_PEERS: ${message}; expected ${PEERS_EXPECTED}`,
    ]);
  });

  it('rejects a misspelt variable and suggests the right name', () => {
    expect(problems([], { HELIOS_RAFT_PEER: 'x' })).toEqual([
      'HELIOS_RAFT_PEER: unknown variable (did you mean "HELIOS_RAFT_PEERS"?); see --help',
    ]);
  });

  it('reads a secret from a file named by a flag, a variable or the YAML file', () => {
    const file = join(directory, 'secret');
    writeFileSync(file, 'two words\r\n');
    const config = writeYaml(`atlas: {requirepass_file: ${file}}`);
    for (const [argv, env] of [
      [[`-requirepass-file=${file}`], {}],
      [[], { HELIOS_REQUIREPASS_FILE: file }],
      [[`-config=${config}`], {}],
      [[`-config=${config}`], { HELIOS_REQUIREPASS: 'two words' }],
    ] as const) {
      expect(load(argv, env).requirepass).toBe('two words');
    }
    const twice = { HELIOS_REQUIREPASS: 'a', HELIOS_REQUIREPASS_FILE: file };
    expect(problems([], twice)).toEqual([
      'HELIOS_REQUIREPASS_FILE: conflicts with HELIOS_REQUIREPASS; expected only one of them',
    ]);
    expect(problems([`-requirepass-file=${file}`, '-requirepass=b'])).toHaveLength(1);
  });

  it('never shows a secret', () => {
    const lines = problems(['-requirepass=hush\nhush']);
    expect(lines).toEqual(['-requirepass: has a line break or NUL; expected one line']);
  });

  it('reports all invalid settings at once and does not create the data directory', () => {
    const before = readdirSync(directory).length;
    const argv = [`-data-dir=${directory}/new`, '-listen=x', '-raft', '-nope', '-maxclients=z'];
    expect(problems(argv, { HELIOS_AOF_FSYNC: 'x' })).toHaveLength(5);
    expect(readdirSync(directory)).toHaveLength(before);
  });
});

describe('settings that contradict each other', () => {
  const raft = ['-raft', '-raft-node-id=node-1'];
  it.each([
    [
      ['-raft'],
      'atlas.raft.node_id: is not set and raft is on; expected -raft-node-id, ' +
        'HELIOS_RAFT_NODE_ID or atlas.raft.node_id in the file',
    ],
    [
      [`-raft-peers=${PEERS}`],
      '-raft-peers: peers are given but raft is off; expected -raft=true as well, or no peers',
    ],
    [
      ['-raft-heartbeat-timeout=500ms'],
      '-raft-heartbeat-timeout: heartbeat 500ms is not below the election timeout 500ms; ' +
        'expected a fifth of it or less',
    ],
    [
      [...raft, '-raft-peers=node-2:h:1,node-2:h:2'],
      '-raft-peers: node id "node-2" appears twice; expected each id once',
    ],
    [
      [...raft, '-raft-peers=node-2:h:1,node-3:h:1'],
      '-raft-peers: node-2 and node-3 have the same address h:1; expected one each',
    ],
    [
      [...raft, '-raft-peers=node-2:127.0.0.1:7000'],
      "-raft-peers: node-2 has this node's own address 127.0.0.1:7000; expected another, or its " +
        "id to be this node's (node-1)",
    ],
    [
      [...raft, '-raft-advertise-addr=h:1', '-raft-peers=node-1:h:2'],
      '-raft-advertise-addr: is h:1 but the peers give h:2 for node-1; expected the same',
    ],
    [
      [...raft, '-raft-addr=127.0.0.1:6379'],
      '-raft-addr: 127.0.0.1:6379 is also atlas.listen; expected another port for each',
    ],
    [
      ['-metrics-port=6379'],
      '-metrics-port: :6379 is also atlas.listen; expected another port for each',
    ],
  ])('are rejected: %j', (argv, message) => {
    expect(problems(argv)).toEqual([message]);
  });
});

describe('configuration file validation', () => {
  it.each([
    [
      'atlas:\n  listen: ":1"\n  listen: ":2"\n',
      'c.yaml:3:3: this key appears twice; expected each key once',
    ],
    ['atlas:\n  lisen: 1\n', 'c.yaml:2:3: atlas.lisen: unknown key (did you mean "atlas.listen"?)'],
    [
      'atlas:\n  log_level: info\n',
      'c.yaml:2:3: atlas.log_level: unknown key (did you mean "observability.log_level"?)',
    ],
    ['zzz: 1\n', 'c.yaml:1:1: zzz: unknown key; expected atlas, gateway, observability'],
    ['- 1\n', 'c.yaml:1:1: the file is not a map; expected atlas, gateway, observability'],
    [
      'gateway: x\n',
      'c.yaml:1:10: gateway: this is not a map; expected listen, grpc_addr, tls_auth_clients, workers_max',
    ],
    [
      'atlas:\n  maxclients: [1]\n',
      'c.yaml:2:15: atlas.maxclients: is a list or map; expected one value',
    ],
    ['atlas:\n  maxclients:\n', 'c.yaml:2:14: atlas.maxclients: has no value; expected one'],
    [
      'atlas:\n  snapshot_interval_time: 5 minutes\n',
      'c.yaml:2:27: atlas.snapshot_interval_time: "5 minutes" is not a duration; expected a ' +
        `duration from 1s to 2400h or 0 (never because of time), ${DURATION}`,
    ],
    [
      'atlas:\n  raft:\n    peers:\n      - id: n 2\n        address: h:1\n',
      'c.yaml:4:9: atlas.raft.peers[0]: "n 2:h:1" is not a peer: "n 2" is not a node id; ' +
        `expected ${PEERS_EXPECTED}`,
    ],
    [
      'atlas:\n  raft:\n    peers:\n      - {id: n2, address: h:1, port: 2}\n',
      'c.yaml:4:32: atlas.raft.peers[0].port: unknown key; expected id and address',
    ],
    [
      'atlas:\n  raft:\n    peers:\n      - {id: n2}\n',
      'c.yaml:4:9: atlas.raft.peers[0].address: is missing; expected id and address',
    ],
    [
      'atlas:\n  raft:\n    peers: [5]\n',
      'c.yaml:3:13: atlas.raft.peers[0]: "5" is not a peer: it has no node id; ' +
        `expected ${PEERS_EXPECTED}`,
    ],
  ])('rejects %j', (text, message) => {
    expect(yamlProblems(text)).toEqual([message]);
  });

  it('reports the line and column of a YAML syntax error', () => {
    const [first] = yamlProblems('atlas:\n  listen: "x\n');
    expect(first).toMatch(/^c\.yaml:\d+:\d+: .*; expected valid YAML$/);
  });

  const VALID_YAML = 'atlas:\n  # Größe\n  maxclients: 7\n  requirepass: "ä b"\n  listen: ":1"\n';
  it.each([
    ['CR line ends', VALID_YAML.replaceAll('\n', '\r')],
    ['CRLF line ends and a byte order mark', `\ufeff${VALID_YAML.replaceAll('\n', '\r\n')}`],
    ['UTF-16', Buffer.from(`\ufeff${VALID_YAML}`, 'utf16le')],
    ['no-break spaces', VALID_YAML.replaceAll(/(?<=\n) +|(?<=:) |$/gm, '\u00a0\u00a0')],
    ['invisible spaces', VALID_YAML.replaceAll(/(?=\n)/g, '\u200b')],
  ])('accepts a file with %s', (_, text) => {
    expect(load([`-config=${writeYaml(text)}`])).toMatchObject({
      maxclients: 7,
      requirepass: 'ä b',
      listen: { port: 1 },
    });
  });

  it('reports a file that is not UTF-8 or has no settings', () => {
    expect(yamlProblems(Buffer.from(VALID_YAML, 'latin1'))).toEqual([
      expect.stringMatching(/^-config: .*c.yaml" has bytes in line 2 that are not UTF-8; save it/),
    ]);
    expect(yamlProblems(Buffer.from(VALID_YAML, 'utf16le'))[0]).toMatch(/zero bytes .* UTF-16/);
    expect(load([`-config=${writeYaml(' \n')}`]).notes[0]).toMatch(/c.yaml: has no settings/);
  });

  it.each(['', '# nothing\n', 'atlas:\n', 'atlas: {}\n'])('accepts %j', (text) => {
    expect(yamlProblems(text)).toEqual([]);
  });

  it('accepts peers as a string, a list of strings or a list of objects', () => {
    const head = 'atlas: {raft: {enabled: true, node_id: n1, peers: ';
    for (const peers of ['"n2:h:1"', '["n2:h:1"]', '[{id: n2, address: h:1}]']) {
      const config = load([`-config=${writeYaml(`${head}${peers}}}`)}`]);
      expect(config.raftPeers).toEqual([{ id: 'n2', address: { host: 'h', port: 1 } }]);
    }
  });
});

describe('the command line', () => {
  it('answers --help and --version even when other flags are wrong', () => {
    expect(loadConfig({ argv: ['-nope', '--help'], env: {} }).do).toBe('help');
    expect(loadConfig({ argv: ['-h'], env: {} }).do).toBe('help');
    expect(loadConfig({ argv: ['-version'], env: {} }).do).toBe('version');
    expect(loadConfig({ argv: ['--check-config'], env: {} }).do).toBe('check');
  });
});
