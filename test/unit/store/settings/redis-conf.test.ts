// redis.conf and the command lines of redis-server, as distributions, charts and compose files ship
// them.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { sha256 } from '../../../../src/platform/crypto/checksum.js';
import { type Config, loadConfig } from '../../../../src/store/settings/load.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

function save(name: string, content: string | Buffer): string {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

function load(content: string | Buffer, options: string[] = [], env = {}): Config {
  const command = loadConfig({
    argv: ['redis-server', save('redis.conf', content), ...options],
    env,
  });
  if (command.do !== 'run') throw new Error(command.do);
  return command.config;
}

const CONF = '# it\'s a comment\n\n  PORT\t6380\nrequirepass "p à#\\x41"\n';

it.each([
  ['UTF-8', CONF],
  ['a BOM and CRLF', `\ufeff${CONF.replaceAll('\n', '\r\n')}`],
  ['UTF-16', Buffer.from(`\ufeff${CONF}`, 'utf16le')],
  ['a Latin-1 comment', Buffer.concat([Buffer.from('# \xe9\n', 'latin1'), Buffer.from(CONF)])],
])('reads a file with %s', (_, content) => {
  expect(load(content)).toMatchObject({ listen: { port: 6380 }, requirepass: 'p à#A', notes: [] });
});

it('lets options override the file, and the file override the environment', () => {
  const conf = 'bind 127.0.0.1\nport 1\nprotected-mode yes\nappendonly no\nappendfsync everysec';
  const config = load(conf, ['--port 2', '--appendonly', 'yes'], { HELIOS_PROTECTED_MODE: 'no' });
  expect(config).toMatchObject({
    listen: { host: '127.0.0.1', port: 2 },
    protectedMode: true,
    aofFsync: 'every',
  });
  expect(load(conf, ['-listen=:3'])).toMatchObject({ listen: { host: '', port: 3 }, bind: [] });
});

it('protected-mode no counts as copied unless the environment says so too', () => {
  const copied = load('protected-mode no');
  expect([copied.protectedMode, copied.origins.protectedMode.isCopied]).toEqual([false, true]);
  const meant = load('protected-mode no', [], { HELIOS_PROTECTED_MODE: 'no' });
  expect([meant.protectedMode, meant.origins.protectedMode.isCopied]).toEqual([false, undefined]);
});

it.each(['appendonly no\nappendfsync everysec\nsave ""', 'appendonly yes\nappendfsync no'])(
  'only aof_fsync lowers durability, and %j does not',
  (conf) => {
    expect(load(conf).aofFsync).toBe('every');
    expect(load(`aof-fsync interval\n${conf}`).aofFsync).toBe('interval');
    expect(load(conf, ['-aof-fsync=interval']).aofFsync).toBe('interval');
    expect(load(conf, [], { HELIOS_AOF_FSYNC: 'interval' }).aofFsync).toBe('interval');
  },
);

it.each([
  ['lua-time-limit 0', { luaTimeLimit: 25_000 }],
  ['busy-reply-threshold 60000', { luaTimeLimit: 25_000 }],
  ['proto-max-bulk-len 1gb', { protoMaxBulkLen: 512 * 2 ** 20 }],
  ['slowlog-max-len 10000000', { slowlogMaxLen: 1_000_000 }],
  ['acllog-max-len 1000000', { acllogMaxLen: 100_000 }],
])('caps %s at the supported maximum, with a warning', (directive, values) => {
  const expected = { ...values, notes: [expect.stringContaining('using the maximum')] };
  expect(load(directive)).toMatchObject(expected);
  expect(load('', `--${directive}`.split(' '))).toMatchObject(expected);
});

it.each(['lua-time-limit -1', 'proto-max-bulk-len 1kb'])('refuses %s, as Redis does', (line) => {
  expect(() => load(line)).toThrow('out of range');
});

it('reads included files in order, and combines the limits of client classes', () => {
  save('conf.d/2.conf', 'timeout 2\nclient-output-buffer-limit pubsub 2 0 0');
  save('conf.d/1.conf', 'timeout 1\nmaxclients 1\nclient-output-buffer-limit normal 1 0 0');
  expect(load('timeout 9\ninclude conf.d/*.conf\ninclude none/*\nmaxclients 3')).toMatchObject({
    timeout: 2,
    maxclients: 3,
    clientOutputBufferLimit: { normal: { hard: 1 }, pubsub: { hard: 2 } },
  });
});

it('resolves relative paths against the data directory, which is the volume in the Docker image', () => {
  expect(load('logfile a.log\ndir /srv').logFile).toBe('/srv/a.log');
  expect(load('dir ./', [], { HELIOS_IMAGE_VOLUME: '/data' }).dataDir).toBe('/data');
  expect(load('', [], { HELIOS_DATA_DIR: '/own' }).dataDir).toBe('/own');
});

it.each([
  ['bind 127.0.0.1 192.0.2.1 -::1', '192.0.2.1', 6379],
  ['replica-announce-ip redis-0.redis', 'redis-0.redis', 6379],
  ['cluster-announce-ip 192.0.2.5\ncluster-announce-port 7001', '192.0.2.5', 7001],
  ['cluster-announce-hostname a\ncluster-preferred-endpoint-type hostname', 'a', 6379],
])('advertises the address of %j', (conf, host, port) => {
  expect(load(conf).advertiseAddr).toEqual({ host, port });
});

it('collects users from the file, the command line and the ACL file', () => {
  const acl = save('users.acl', '# users\r\nuser c on >it"s\r\n');
  const config = load(
    `user default on nopass\naclfile ${acl}`,
    '--user b >pw -config --requirepass x'.split(' '),
  );
  expect(config.users!.map(({ name, rules }) => [name, ...rules].join(' '))).toEqual([
    `default reset on resetpass #${sha256('x')}`,
    `b reset #${sha256('pw')} -config`,
    `c reset on #${sha256('it"s')}`,
  ]);
  expect(config.secretArguments).toEqual(['>pw']);
});

it.each(['daemonize yes', 'replica-read-only yes', 'server_cpulist 0-7', 'log-format legacy'])(
  'ignores %s with a note',
  (line) => {
    expect(load(line).notes).toEqual([expect.stringMatching(/redis\.conf:1: \S+ has no effect: /)]);
  },
);

it.each([
  ['rename-command FLUSHALL ""', /:1: rename-command: not supported: .* ACL rule/],
  ['enable-debug-command no', /ACL rule -debug/],
  ['tls-protocols TLSv1.3', /--tls-min-v1\.3/],
  ['replicaof primary 6379', /-raft=true/],
  ['requirepas hunter2', /unknown directive \(did you mean "requirepass"\?\)$/],
  ['requirepass hunter2 # old', /expected one value/],
  ['requirepass "hunter2', /:1: has unbalanced quotes$/],
  ['include missing.conf', /cannot read .*missing\.conf \(ENOENT\)/],
  ['include redis.conf', /includes itself/],
  ['aclfile missing.acl', /cannot read/],
  ['user a on\nuser a off', /:2: user: defines a a second time/],
  ['bind ""', /expected addresses/],
  ['unixsocket /a\nunixsocketperm 789', /not a file mode/],
  [`unixsocket /${'a'.repeat(107)}`, /too long/],
])('refuses %j', (conf, message) => {
  expect(() => load(conf)).toThrow(message);
  expect(() => load(conf)).not.toThrow(/hunter2/);
});
