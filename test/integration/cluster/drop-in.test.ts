// A node that is started, configured and used like redis-server.

import { spawnSync } from 'node:child_process';
import {
  chownSync,
  existsSync,
  mkdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { connect, type NetConnectOpts } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { atlasd, run } from '../../harness/programs.js';
import { encodeCommand } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const DISTRO_CONF = '/etc/redis/redis.conf';
const HAS_DISTRO_CONF = spawnSync('test', ['-r', DISTRO_CONF]).status === 0;

let directory: string;
let port: number;
let daemon: Daemon;

beforeEach(async () => {
  directory = temporaryDirectory();
  port = await freePort();
});
afterEach(async () => {
  await daemon?.kill();
  rmSync(directory, { recursive: true });
});

function save(name: string, ...lines: string[]): string {
  writeFileSync(join(directory, name), lines.join('\n'));
  return join(directory, name);
}

function saveConf(...lines: string[]): string {
  return save('redis.conf', 'bind 127.0.0.1', `port ${port}`, `dir ${directory}/data`, ...lines);
}

function launch(args: string[], env = {}): void {
  const place = { id: 'node-1', port, raftPort: 0, dataDir: join(directory, 'data') };
  daemon = new Daemon(place, args, { env, printsWhenOpen: 'Ready to accept' });
  daemon.launch();
}

function start(args: string[], env = {}): Promise<void> {
  launch(args, env);
  return daemon.start();
}

/** Sends commands that are separated by semicolons, and returns the replies on one line. */
async function send(
  commands: string,
  to: NetConnectOpts = { host: '127.0.0.1', port },
): Promise<string> {
  const socket = connect(to);
  socket.write(`${commands};QUIT;`.replaceAll(';', '\r\n'));
  return (await text(socket)).replaceAll('\r\n', ' ').replace(/ \+OK $/, '');
}

it.skipIf(!HAS_DISTRO_CONF)("starts with the distribution's redis.conf", async () => {
  await start([DISTRO_CONF, `--port ${port}`, '--dir', join(directory, 'data'), '--logfile', '']);
  expect(await send('SET a 1;GET a')).toBe('+OK $1 1');
});

it('listens on every bind address, and the health check finds the port', async () => {
  const env = { HELIOS_IMAGE_PROBE: join(directory, 'probe') };
  await start([saveConf('bind 127.0.0.1 127.0.0.2 -192.0.2.1')], env);
  expect(await send('PING', { host: '127.0.0.2', port })).toBe('+PONG');
  await expect(send('PING', { host: '127.0.0.3', port })).rejects.toThrow('ECONNREFUSED');
  await eventually('the probe file', () => existsSync(env.HELIOS_IMAGE_PROBE));
  expect((await run(process.execPath, ['dist/cli/health.js'], { env })).output).toBe('');
});

it('serves a Unix socket without TCP, even after a crash', async () => {
  const path = join(directory, 'redis.sock');
  await start([saveConf('port 0', `unixsocket ${path}`, 'unixsocketperm 0770')]);
  expect(statSync(path).mode & 0o777).toBe(0o770);
  expect(daemon.output).not.toMatch(/Listening.*127/);
  expect(await send('SET a 1;CLIENT INFO', { path })).toMatch(/^\+OK .*redis\.sock:0 .*flags=U/);
  await daemon.kill();
  await daemon.start();
  expect(await send('GET a', { path })).toBe('$1 1');
  expect((await run(process.execPath, ['dist/cli/health.js', `unix:${path}`])).output).toBe('');
  await daemon.end('SIGTERM');
  expect(existsSync(path)).toBe(false);
});

it('applies users before the first command, follows edits, and keeps changes made at run time', async () => {
  const fixed = ['user default off', 'user admin on >root ~* +@all', 'user gone on >gone'];
  launch([saveConf(...fixed, 'user app on >one ~app:* +get', 'user old on >old')]);
  const first = await eventually('a connection', () =>
    send('INFO;AUTH app one;GET app:1;GET other').catch(() => null),
  );
  expect(first).toMatch(/^-NOAUTH .* \+OK \$-1 -NOPERM/);
  expect(await send('AUTH admin root;ACL DELUSER gone')).toBe('+OK :1');

  await daemon.kill();
  saveConf(...fixed, 'user app on >two');
  await daemon.start();
  expect(await send('AUTH app two')).toBe('+OK');
  for (const login of ['app one', 'old old', 'gone gone'])
    expect(await send(`AUTH ${login}`)).toMatch(/^-WRONGPASS/);

  const broken = saveConf(...fixed, 'user app on hunter2');
  const { output } = await atlasd([broken, '-check-config']);
  expect(output).toMatch(/redis\.conf:7: user app: Error in ACL SETUSER modifier: Syntax error/);
  process.kill(daemon.pid, 'SIGHUP');
  await daemon.prints('Syntax error');
  saveConf(...fixed, 'user app on >three');
  process.kill(daemon.pid, 'SIGHUP');
  await eventually('the new password', async () => (await send('AUTH app three')) === '+OK');
});

it('a member with an outdated ACL file does not revive a deleted user', async () => {
  const cluster = await Cluster.start(3, [`-aclfile=${save('users.acl', 'user app on >one')}`]);
  try {
    const leader = await cluster.leader();
    const follower = cluster.others(leader)[0]!;
    port = follower.port;
    await eventually('the user', async () => (await send('AUTH app one')) === '+OK');
    expect(await send('ACL DELUSER app')).toBe(':1');
    await follower.kill();
    rmSync(join(follower.dataDir, 'raft/configured-users'));
    await follower.start();
    await follower.prints('A configured user differs');
    expect(await send('AUTH app one')).toMatch(/^-WRONGPASS/);
    expect(await send('REPLICAOF NO ONE')).toMatch(/^-ERR/);
  } finally {
    await cluster.stop();
  }
});

it('restore carries over passwords and users, and lists what it leaves out', async () => {
  save('appendonly.aof', encodeCommand(['SET', 'a', '1']));
  save('users.acl', 'user app on >one ~* +get', 'user search on +ft.search');
  const conf = save(
    'redis.conf',
    'requirepass main',
    'aclfile /moved/users.acl',
    'include lost.conf',
  );
  const dataDir = join(directory, 'data');
  const { output } = await run('bin/helios-cli', [
    'restore',
    '--from',
    conf,
    '--data-dir',
    dataDir,
  ]);
  expect(output).toMatch(
    /may be missing: .*lost\.conf.*\nLeft out .* user search: .*\n.*users: default, app\./,
  );
  await start([`-data-dir=${dataDir}`, `-listen=127.0.0.1:${port}`]);
  expect(await send('GET a;AUTH main;GET a;AUTH app one;DEL a')).toMatch(
    /^-NOAUTH .* \+OK \$1 1 \+OK -NOPERM/,
  );
});

it('replays approximate trimming in the form that Redis logs it', async () => {
  const logged = [
    'XADD s 1-0 f v',
    'XADD s MAXLEN = 2 LIMIT 9 2-0 limit v',
    'XTRIM s MINID = 2-0 LIMIT 9',
  ];
  mkdirSync(join(directory, 'data'));
  save('data/appendonly.aof', logged.map((line) => encodeCommand(line.split(' '))).join(''));
  await start([saveConf('appendonly yes')]);
  expect(await send('XRANGE s - +')).toBe('*1 *2 $3 2-0 *2 $5 limit $1 v');
});

it('confines SENTINEL to its port, and answers administrative commands as Valkey does', async () => {
  const sentinel = { host: '127.0.0.1', port: await freePort() };
  await start([saveConf(), `-sentinel-port=${sentinel.port}`, '-sentinel-port-only']);
  expect(await send('SENTINEL MASTERS')).toMatch(/^-ERR unknown command/);
  expect(await send('SENTINEL MASTERS', sentinel)).toContain('mymaster');
  expect(await send('REPLICAOF NO ONE')).toBe('+OK');
  expect(await send('SELECT 2;SET key:1 x;DEBUG POPULATE 2500;DBSIZE;MGET key:1 key:2499')).toBe(
    '+OK +OK +OK :2500 *2 $1 x $10 value:2499',
  );
  expect(await send('DEBUG POPULATE 1 p 9;GET p:0')).toBe('+OK $9 value:0\0\0');
  await send(`INCR n;EVAL "redis.call('incr', 'n') redis.pcall('incr', 'p:0')" 0`);
  expect(await send('INFO commandstats')).toMatch(/cmdstat_incr:calls=3,\S*failed_calls=1/);
  expect(await send('CONFIG SET maxmemory 1mb;DEBUG POPULATE 100000000')).toMatch(/^\+OK -.*OOM/);
});

it('closes both directions after QUIT', async () => {
  const path = join(directory, 'redis.sock');
  await start([saveConf(`unixsocket ${path}`)]);
  const socket = connect({ path, allowHalfOpen: true }).on('error', () => {});
  await new Promise((ended) => socket.on('end', ended).resume().write('QUIT\r\n'));
  expect(await new Promise((done) => socket.write('PING\r\n', done))).toMatchObject({
    code: 'EPIPE',
  });
});

it.skipIf(process.getuid!() !== 0).each<[string, number, Record<string, number>, number]>([
  ['a volume of the Redis image', 999, { '.': 999 }, 1000],
  ['an empty bind mount', 1000, { '.': 0 }, 1000],
  ['a log that root wrote', 0, { '.': 1000, appendonlydir: 0 }, 1000],
  ['a subdirectory of root', 0, { '.': 0, node1: 0 }, 1000],
  ['a subdirectory of the user node', 1000, { '.': 0, node1: 1000 }, 1000],
  ['a new volume with --user 0', 0, { '.': 1000 }, 0],
  ['existing data with --user 0', 999, { '.': 0, appendonlydir: 999 }, 0],
])('the container image opens %s as uid %i', async (_, expected, owners, initialGroup) => {
  const volume = join(directory, 'volume');
  for (const [name, owner] of Object.entries(owners)) {
    mkdirSync(join(volume, name), 0o755);
    chownSync(join(volume, name), owner, owner);
  }
  // Only root can reach this path, as with a Node that is installed in root's home directory.
  mkdirSync(join(directory, 'private'), 0o700);
  const node = join(directory, 'private/node');
  symlinkSync(process.execPath, node);
  const script =
    `process.execPath = ${JSON.stringify(node)};` +
    `process.setgid(${initialGroup});` +
    "import('./bin/built.mjs').then(() => console.log([process.getuid(), ...process.getgroups()].join()))";
  const { output } = await run(process.execPath, ['-e', script], {
    env: { HELIOS_IMAGE_VOLUME: volume },
  });
  const [uid, ...groups] = output.split(',').map(Number);
  expect(uid).toBe(expected);
  if (expected === 0) return;
  expect(statSync(join(volume, Object.keys(owners).at(-1)!)).uid).toBe(expected);
  expect(groups).not.toContain(0);
});
