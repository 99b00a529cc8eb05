// CLIENT KILL, PAUSE, UNPAUSE and UNBLOCK across the members of a shard.

import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { RawClient } from '../../harness/raw-client.js';
import { hasRelease, PREVIOUS_RELEASE, versionOptions } from '../../harness/releases.js';
import { ask } from '../../harness/resp-client.js';
import { eventually, until } from '../../harness/waiting.js';

let cluster: Cluster;
let leader: Daemon;
let follower: Daemon;
let third: Daemon;

beforeAll(async () => {
  cluster = await Cluster.start(3);
  await cluster.ready();
  leader = await cluster.leader();
  [follower, third] = cluster.others(leader) as [Daemon, Daemon];
});
afterEach(() => ask(leader.port, 'CLIENT UNPAUSE'));
afterAll(() => cluster.stop());

/** A connection with a name, and its line in CLIENT LIST. */
async function connect({ port }: Daemon, name: string) {
  const client = new RawClient(port);
  onTestFinished(() => client.destroy());
  await client.lines(`CLIENT SETNAME ${name}`).expect('+OK\r\n');
  const address = `127.0.0.1:${client.socket.localPort}`;
  const line = () => ask(port, `CLIENT LIST ADDR ${address} SCOPE NODE`);
  const [, id] = /^id=(\d+)/.exec(await line())!;
  const isBlocked = () => eventually('it is blocked', async () => / flags=b /.test(await line()));
  return { client, id, address, isBlocked };
}

function connectToAll(name: string) {
  return Promise.all([leader, follower, third].map((daemon) => connect(daemon, name)));
}

describe('CLIENT KILL', () => {
  it("closes a user's connections at all members, and no others", async () => {
    await ask(leader.port, 'ACL SETUSER app on >secret ~* +@all');
    const apps = await connectToAll('app');
    const bystanders = await connectToAll('bystander');
    for (const { client } of apps) await client.lines('AUTH app secret').expect('+OK\r\n');
    await ask(follower.port, 'ACL SETUSER app off');
    expect(await ask(follower.port, 'CLIENT KILL USER app')).toBe('3');
    for (const { client } of apps) await client.closed();
    for (const { client } of bystanders) await client.lines('PING').expect('+PONG\r\n');
  });

  it('finds an ID of another member', async () => {
    const { client, id } = await connect(third, 'by-id');
    expect(await ask(follower.port, `CLIENT KILL ID ${id}`)).toBe('1');
    await client.closed();
    expect(await ask(follower.port, `CLIENT KILL ID ${id}`)).toBe('0');
  });

  it('stays on its node with an address or SCOPE NODE', async () => {
    const { address } = (await connectToAll('local'))[2]!;
    expect(await ask(leader.port, `CLIENT KILL ${address}`)).toBe('ERR No such client');
    expect(await ask(leader.port, `CLIENT KILL ADDR ${address}`)).toBe('0');
    expect(await ask(leader.port, `CLIENT KILL LADDR 127.0.0.1:${third.port}`)).toBe('0');
    expect(await ask(leader.port, 'CLIENT KILL NAME local SCOPE NODE')).toBe('1');
    expect(await ask(leader.port, `CLIENT KILL ADDR ${address} SCOPE SHARD`)).toBe('1');
  });

  it('reaches the other members from a transaction', async () => {
    const doomed = await connectToAll('queued');
    const { client } = await connect(leader, 'operator');
    client.lines('MULTI', 'CLIENT KILL NAME queued', 'EXEC');
    await client.expect('+OK\r\n+QUEUED\r\n*1\r\n:1\r\n');
    for (const each of doomed) await each.client.closed();
  });

  it('closes nothing if the filters are too long for the other members', async () => {
    const { client } = await connect(leader, 'kept');
    const command = `CLIENT KILL NAME kept NOT-LIB-NAME ${'x'.repeat(1000)}`;
    expect(await ask(leader.port, command)).toMatch(/^ERR the filters are too long/);
    await client.lines('PING').expect('+PONG\r\n');
  });
});

it('CLIENT UNBLOCK finds a client of another member', async () => {
  const { client, id, isBlocked } = await connect(third, 'waiter');
  client.lines('BLPOP nothing 0');
  await isBlocked();
  expect(await ask(follower.port, `CLIENT UNBLOCK ${id} ERROR`)).toBe('1');
  await client.expect('-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n');
  expect(await ask(follower.port, `CLIENT UNBLOCK ${id}`)).toBe('0');
});

describe('CLIENT PAUSE', () => {
  it('stops the writes of all members before it replies, until any member unpauses', async () => {
    const writers = await connectToAll('writer');
    for (const { client } of writers) client.send('INCR count\r\n'.repeat(20_000));
    expect(await ask(leader.port, 'CLIENT PAUSE 600000 WRITE')).toBe('OK');
    const count = await ask(leader.port, 'GET count');
    for (const { client } of writers) client.lines('INCR count');
    for (const { isBlocked } of writers) await isBlocked();
    expect(await ask(leader.port, 'GET count')).toBe(count);
    expect(await ask(third.port, 'CLIENT UNPAUSE')).toBe('OK');
    await eventually('all writes', async () => (await ask(leader.port, 'GET count')) === '60003');
  });

  it('pauses one member with SCOPE NODE', async () => {
    const { client, isBlocked } = await connect(follower, 'writer');
    expect(await ask(follower.port, 'CLIENT PAUSE 600000 WRITE SCOPE NODE')).toBe('OK');
    client.lines('SET paused 1');
    await isBlocked();
    expect(await ask(third.port, 'SET other 1')).toBe('OK');
  });

  it('can be sent to each member in turn', async () => {
    for (const port of cluster.ports) expect(await ask(port, 'CLIENT PAUSE 600000')).toBe('OK');
  });
});

describe('a member that does not confirm', () => {
  it('is named if it hangs, and obeys when it resumes', async () => {
    const [here, there, frozen] = await connectToAll('doomed');
    const single = await connect(follower, 'single');
    third.pause();
    onTestFinished(() => third.resume());
    const reply = ask(leader.port, 'CLIENT KILL NAME doomed');
    await until(() => here!.client.ended && there!.client.ended);
    expect(await ask(leader.port, `CLIENT KILL ID ${single.id}`)).toBe('1');
    expect(await reply).toBe(
      `ERR not confirmed by ${third.id} (no answer); ` +
        'the command took effect on the other members, for 2 of their clients; ' +
        'repeat it once all members respond',
    );
    third.resume();
    await frozen!.client.closed();
  });

  it('is named if it is down, unless the command concerns no client of it', async () => {
    await third.kill();
    const { client, id, isBlocked } = await connect(follower, 'writer');
    expect(await ask(leader.port, 'CLIENT PAUSE 600000 WRITE')).toMatch(
      `ERR not confirmed by ${third.id} (no answer)`,
    );
    client.lines('SET held 1');
    await isBlocked();
    expect(await ask(follower.port, `CLIENT UNBLOCK ${id}`)).toBe('0');
    expect(await ask(leader.port, `CLIENT KILL ID ${id}`)).toBe('1');
  });
});

it.skipIf(!hasRelease(PREVIOUS_RELEASE))('reaches members of both versions', async () => {
  const mixed = await Cluster.start(2, [], versionOptions(PREVIOUS_RELEASE));
  onTestFinished(() => mixed.stop());
  const [current, old] = mixed.daemons as [Daemon, Daemon];
  await current.restartAs(versionOptions('current'));
  await mixed.ready();
  for (const [sender, receiver] of [
    [current, old],
    [old, current],
  ] as const) {
    const { client } = await connect(receiver, 'app');
    expect(await ask(sender.port, 'CLIENT KILL NAME app')).toBe('1');
    await client.closed();
  }
});
