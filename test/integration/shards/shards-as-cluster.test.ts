// What cluster clients rely on: every primary accepts shared changes, all report the same topology,
// and shards find each other at new addresses. The tests share three shards and run in order.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { addressOf, call, keyIn, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';

const LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 7 end)";
/** Linux routes all of 127.0.0.0/8 to this machine. */
const HAS_ALIASES = process.platform === 'linux';
const THIRD_SHARD_HOST = HAS_ALIASES ? '127.0.0.3' : '127.0.0.1';

const nodes = new ShardNodes();
let a: Daemon;
let b: Daemon;
let c: Daemon;

/** Starts a node that listens on all interfaces, on a new port each time. */
async function start(id: string): Promise<Daemon> {
  const place = { id, port: await freePort(), raftPort: 0, dataDir: `${nodes.directory}/${id}` };
  const daemon = new Daemon(place, [`-data-dir=${place.dataDir}`, `-listen=:${place.port}`]);
  await daemon.start();
  await daemon.prints('Entering leader state');
  return daemon;
}

const askAll = (line: string) => Promise.all([a, b, c].map(({ port }) => ask(port, line)));

async function waitForReply({ port }: Daemon, line: string, expected: RegExp): Promise<void> {
  await eventually(`${expected} for ${line}`, async () => expected.test(await ask(port, line)));
}

async function migrate(from: Daemon, slots: string, to: string): Promise<void> {
  expect(await ask(from.port, `GROUPS MOVE ${slots} ${to}`)).toMatch(/^\d+$/);
  await waitForReply(from, 'GROUPS MOVES', /^$/);
}

async function connect(
  { port }: Daemon,
  host = '127.0.0.1',
): Promise<(line: string) => Promise<string>> {
  const client = await RespClient.connect(host, port, 60_000);
  onTestFinished(() => client.close());
  return (line) => client.call(line.split(' ')).then(String, ({ message }: Error) => message);
}

beforeAll(async () => {
  [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  await migrate(a, '5000-9999', await ask(a.port, `GROUPS ADD ${addressOf(b)}`));
  await migrate(a, '10000-16383', await ask(a.port, `GROUPS ADD ${THIRD_SHARD_HOST}:${c.port}`));
});

afterAll(async () => {
  await Promise.all([a, b, c].map((daemon) => daemon?.kill()));
  await nodes.stop();
});

it('every primary accepts the same change, and applies it before replying', async () => {
  const loadAndCall = async (node: Daemon) => [
    await call(node, ['FUNCTION', 'LOAD', LIBRARY]),
    await call(node, ['FCALL', 'f', '0']),
  ];
  expect(await Promise.all([a, b, c].map(loadAndCall))).toEqual(Array(3).fill(['lib', 7]));
  for (const line of [
    'FUNCTION DELETE lib',
    'ACL SETUSER ann on >pw',
    'AUTH ann pw',
    'ACL SETUSER ann <pw',
  ]) {
    expect(await askAll(line)).toEqual(['OK', 'OK', 'OK']);
  }
});

it('a change at one primary reaches the others, except for the settings of one node', async () => {
  expect(await ask(b.port, 'CONFIG SET set-max-intset-entries 77 timeout 900')).toBe('OK');
  await waitForReply(c, 'CONFIG GET set-max-intset-entries', /,77$/);
  expect(await askAll('CONFIG GET timeout')).toEqual(['timeout,0', 'timeout,900', 'timeout,0']);
});

it('forwarding respects permissions, and is refused in MULTI', async () => {
  const send = await connect(b);
  await send('MULTI');
  expect(await send('FUNCTION FLUSH')).toMatch(/^ERR .* only on the shard that owns slot 0/);
  expect(await send('EXEC')).toMatch(/^EXECABORT/);
  expect(await send('GROUPS FORWARD x')).toMatch(/^NOPERM/);
  expect(await send('ACL SETUSER bob nonsense')).toMatch(/^ERR Error in ACL SETUSER/);
  await send('ACL SETUSER bob on >pw +acl|deluser');
  await send('AUTH bob pw');
  expect(await send('FUNCTION FLUSH')).toMatch(/^NOPERM/);
  expect(await send('ACL DELUSER bob')).toBe('1');
});

it('every shard shows the zone of a member', async () => {
  expect(await ask(b.port, 'CLUSTER SLOTS')).not.toContain('zone');
  await ask(b.port, 'CONFIG SET availability-zone east');
  for (const node of [a, b]) {
    await waitForReply(
      node,
      'CLUSTER SLOTS',
      new RegExp(`${b.port},\\w{40},availability-zone,east`),
    );
    await waitForReply(node, 'CLUSTER SHARDS', /health,online,availability-zone,east/);
  }
});

it('changes succeed while slot 0 migrates', async () => {
  let isMigrating = true;
  const migrations = migrate(a, '0', addressOf(b))
    .then(() => migrate(b, '0', addressOf(a)))
    .finally(() => {
      isMigrating = false;
    });
  let count = 0;
  while (isMigrating) {
    const { port } = [a, b, c][count % 3]!;
    expect(await ask(port, `ACL SETUSER carl (~key${count++})`)).toBe('OK');
  }
  await migrations;
  expect((await ask(a.port, 'ACL GETUSER carl')).match(/~key/g)).toHaveLength(count);
});

it.skipIf(!HAS_ALIASES)(
  'redirects and topology replies use the host that the client connected to, or that the shard was added with',
  async () => {
    const send = await connect(a, '127.0.0.2');
    expect(await send('SENTINEL GET-MASTER-ADDR-BY-NAME x')).toBe(`127.0.0.2,${a.port}`);
    expect((await send('CLUSTER SLOTS')).match(/\d+(?:\.\d+){3}/g)).toEqual([
      '127.0.0.2',
      '127.0.0.2',
      THIRD_SHARD_HOST,
    ]);
    expect(await send(`GET ${keyIn(5000, 9999)}`)).toContain(` 127.0.0.2:${b.port}`);
    expect(await send(`GET ${keyIn(10_000, 16_383)}`)).toContain(` ${THIRD_SHARD_HOST}:${c.port}`);
    expect(await ask(a.port, 'GROUPS PLAN')).toContain(`"address":"${THIRD_SHARD_HOST}:${c.port}"`);
  },
);

it('after all shards change address, CLUSTER INFO reports a failure until they are given the new addresses', async () => {
  await Promise.all([a, b, c].map((daemon) => daemon.kill()));
  [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  await waitForReply(b, 'CLUSTER INFO', /state:fail.*slots_ok:5000\r.*slots_fail:11384\r/s);
  await ask(b.port, 'CONFIG SET helios-write-timeout-ms 200 cluster-require-full-coverage no');
  expect(parseInfo(await ask(b.port, 'CLUSTER INFO')).cluster_state).toBe('ok');
  expect(await ask(b.port, 'FUNCTION FLUSH')).toMatch(/^CLUSTERDOWN .* not executed$/);
  await ask(b.port, 'CONFIG SET helios-write-timeout-ms 10000');

  expect(await ask(a.port, 'CLUSTER MEET 127.0.0.1 port')).toMatch(/^ERR Invalid node address/);
  expect(await ask(a.port, `CLUSTER MEET 127.0.0.1 ${b.port}`)).toBe('OK');
  expect((await at(a, 'shards', 'add', addressOf(c))).out).toContain(`is now at ${addressOf(c)}`);
  for (const node of [a, b, c]) await waitForReply(node, 'CLUSTER INFO', /slots_ok:16384/);
  await eventually('one topology', async () => new Set(await askAll('CLUSTER SLOTS')).size === 1);
});
