// helios-cli against real daemons: its output and exit status when the command succeeds, and when
// the id, the address, the node or the leader does not exist.

import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON } from '../../harness/faults.js';
import { waitForVoters } from '../../harness/membership.js';
import { freePort } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { doctorTests } from '../cli/doctor.js';
import { queueTests } from '../cli/queues.js';
import { at, cli, jsonAt, leaderOf } from '../cli/run-cli.js';

let cluster: Cluster;
/** node-1 to node-3 form a cluster; node-4 runs alone; node-5 is never started. */
let daemons: Daemon[];

function addressOf({ raftPort }: Daemon): string {
  return `127.0.0.1:${raftPort}`;
}

async function follower(): Promise<Daemon> {
  const leader = await leaderOf(daemons.slice(0, 3));
  return daemons.slice(0, 3).find((daemon) => daemon !== leader)!;
}

beforeAll(async () => {
  const peers = [1, 2, 3];
  cluster = await Cluster.prepare([peers, peers, peers, [], []], [], { command: FAULT_DAEMON });
  daemons = cluster.daemons;
  await Promise.all(daemons.slice(0, 4).map((daemon) => daemon.start()));
  await waitForVoters(daemons[0]!, 3);
});

afterAll(() => cluster?.stop(/This node was removed from the cluster/));

doctorTests(() => daemons.slice(0, 3));
queueTests(() => daemons[1]!);

describe('a command that succeeds', () => {
  it('status shows all members, whichever node is asked', async () => {
    const program = join(REPOSITORY, 'bin/helios-cli');
    const { code, output } = await run(program, ['--port', String(daemons[0]!.port), 'status']);
    expect(code).toBe(0);
    const [summary, , heading, ...members] = output.trim().split('\n');
    expect(summary).toMatch(
      /^node-\d leads in term \d+\. 3 of 3 voters are up: 1 more can fail\.$/,
    );
    expect(heading).toMatch(
      /^ +MEMBER +STATE +CLIENTS +LAG +TERM +VERSION +MEMORY +KEYS +LAG TIME$/,
    );
    const ids = members.slice(0, 3).map((line) => /node-\d/.exec(line)?.[0]);
    expect(ids).toEqual(['node-1', 'node-2', 'node-3']);
    const { leader } = await jsonAt<{ leader: string }>(daemons[1]!, 'status');
    expect(summary).toContain(leader);
  });

  it('top shows the commands that take most time', async () => {
    const shown = at(daemons[0]!, 'top', '--count', '1');
    for (let i = 0; i < 10; i++) await ask(daemons[1]!.port, 'SET top 1');
    const { code, out } = await shown;
    expect(code).toBe(0);
    expect(out).toMatch(/^node-2 +(?:follower|leader) /m);
    expect(out).toMatch(/^info +\d+ /m);
  });

  it('listpeers prints one line for each member, also as JSON', async () => {
    const { code, out } = await at(await follower(), 'listpeers');
    expect(code).toBe(0);
    expect(out.split('\n')).toHaveLength(3);
    expect(out).toMatch(/^id=node-1 role=(voter|leader) addr=127\.0\.0\.1:\d+ /m);
    const { out: json } = await at(await follower(), '--json', 'listpeers');
    const members = JSON.parse(json) as Array<Record<string, string>>;
    expect(members.map(({ id }) => id)).toEqual(['node-1', 'node-2', 'node-3']);
    expect(members.filter(({ role }) => role === 'leader')).toHaveLength(1);
  });

  it('transfer makes the named node the leader, whichever node is asked', async () => {
    const asked = await follower();
    expect(await at(asked, 'transfer', asked.id)).toMatchObject({ code: 0, out: 'OK' });
    expect(await leaderOf(daemons.slice(0, 3))).toBe(asked);
  });

  it('events shows a change of the leader', async () => {
    const shown = jsonAt<{ event: string }>(daemons[0]!, 'events', '--count', '1');
    // `events` shows nothing from before its first poll.
    const event = await eventually('an event', async () => {
      const next = await follower();
      await at(next, 'transfer', next.id);
      return Promise.race([shown, sleep(1500).then(() => null)]);
    });
    expect(event.event).toMatch(/^leader/);
  });

  it('addpeer, demote, promote and removepeer change the membership', async () => {
    const four = daemons[3]!;
    const added = await at(await follower(), 'addpeer', 'node-4', addressOf(four));
    expect(added).toMatchObject({ code: 0, error: '' });
    expect(added.out).toMatch(/^node-4 is a learner now and becomes a voter/);
    await waitForVoters(daemons[0]!, 4);
    expect(await at(await follower(), 'demote', 'node-4')).toMatchObject({ code: 0, out: 'OK' });
    const list = await at(daemons[0]!, 'listpeers');
    expect(list.out).toMatch(/^id=node-4 role=learner stays=learner /m);
    await eventually(
      'node-4 is promoted',
      async () => (await at(await follower(), 'promote', 'node-4')).code === 0,
    );
    await waitForVoters(daemons[0]!, 4);
    const removed = await at(await follower(), 'removepeer', 'node-4');
    expect(removed).toMatchObject({ code: 0, out: 'OK' });
    await waitForVoters(daemons[0]!, 3);
  });

  it('status and doctor at a removed node say so after its restart', async () => {
    const four = daemons[3]!;
    const isRemoved = async () => (await ask(four.port, 'RAFT.READY')).includes('was removed');
    await eventually('node-4 knows of its removal', isRemoved);
    await four.end('SIGTERM');
    await four.start();
    await eventually('node-4 remembers its removal', isRemoved);
    for (const word of ['status', 'doctor']) {
      const { code, error } = await at(four, word);
      expect(code).toBe(1);
      expect(error).toContain(`:${four.port} was removed from the cluster: connect to a member`);
    }
  });
});

describe('a command that is refused', () => {
  it.each([
    [['removepeer', 'node-9'], /node-9 is not a member; the members are node-1, node-2, node-3/],
    [['promote', 'node-9'], /node-9 is not a member; the members are/],
    [['demote', 'node-9'], /node-9 is not a member; the members are/],
    [['transfer', 'node-9'], /node-9 is not a member; the voters are node-1, node-2, node-3/],
    [['promote', 'node-1'], /node-1 is a voter already/],
    [['addpeer', 'node-9', 'nowhere'], /node-9 nowhere: expected an id and host:port/],
    [['addpeer', 'node-9', '127.0.0.1:70000'], /expected an id and host:port/],
    [['addpeer', 'a b', '127.0.0.1:7'], /expected an id and host:port/],
    [['reset', 'node-1'], /node-1 is a member of a cluster with node-2, node-3: RAFT\.REMOVEPEER/],
  ])('%j explains why and exits with status 1', async (args, words) => {
    const { code, out, error } = await at(daemons[0]!, ...args);
    expect({ code, out }).toEqual({ code: 1, out: '' });
    expect(error).toMatch(/^helios-cli: /);
    expect(error).toMatch(words);
    expect(error.split('\n')).toHaveLength(1);
  });

  it('addpeer of a node that does not run names the address', async () => {
    const five = daemons[4]!;
    const { code, error } = await at(daemons[0]!, 'addpeer', 'node-5', addressOf(five));
    expect(code).toBe(1);
    expect(error).toContain(`nothing answers at ${addressOf(five)}`);
    expect(error).toMatch(/Start node-5 there with -raft=true/);
  });

  it('addpeer at the address of another member names that member', async () => {
    const takenAddress = addressOf(daemons[1]!);
    const { code, error } = await at(daemons[0]!, 'addpeer', 'node-7', takenAddress);
    expect(code).toBe(1);
    expect(error).toContain(`${takenAddress} is the address of node-2`);
  });

  it('prefers an explicit port over VALKEY_URL', async () => {
    const port = await freePort();
    const env = { VALKEY_URL: `valkey://127.0.0.1:${daemons[0]!.port}` };
    expect((await cli(['--port', String(port), 'queue'], env)).error).toContain(`:${port} cannot`);
    expect(await cli(['queue'], env)).toMatchObject({ code: 0, out: 'No messages.' });
  });

  it('any command at an address where no node runs names the address', async () => {
    const port = await freePort();
    for (const word of ['status', 'listpeers', 'transfer']) {
      const { code, out, error } = await cli(['--port', String(port), word]);
      expect({ code, out }).toEqual({ code: 1, out: '' });
      expect(error).toMatch(
        new RegExp(`127\\.0\\.0\\.1:${port} cannot be reached: .*ECONNREFUSED`),
      );
    }
    const elsewhere = await cli(['--host', 'no.such.host.invalid', 'status']);
    expect(elsewhere.code).toBe(1);
    expect(elsewhere.error).toMatch(/no\.such\.host\.invalid:6379 cannot be reached/);
  });
});

describe('a command at the wrong port', () => {
  it.each([
    ['SMTP', () => createServer((socket) => socket.resume().end('220 mx.example.org ESMTP\r\n'))],
    ['SMTP', () => createServer((socket) => socket.resume().end('421 You talk too soon\r\n'))],
    ['HTTP', () => createHttpServer()],
    ['gRPC', () => createHttp2Server()],
  ])('says that the port speaks %s', async (protocol, create) => {
    const server = create().listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    for (const words of [['status'], ['get', 'a'], ['queue']]) {
      const { code, error } = await cli(['--port', String(port), ...words]);
      expect(code).toBe(1);
      expect(error).toContain(`127.0.0.1:${port} speaks ${protocol}: use the Redis client port`);
    }
  });

  it('suspects the Raft port if the node closes the connection', async () => {
    const { error } = await cli(['--port', String(daemons[0]!.raftPort), 'status']);
    expect(error).toContain('not the Raft port');
  });
});

describe('an invalid command line', () => {
  it.each([
    [['addpeer', 'node-9'], /missing required argument 'addr'/],
    [['removepeer'], /missing required argument 'id'/],
    [['removepeer', 'node-1', 'node-2'], /too many arguments/],
    [['frobnicate'], /unknown command 'frobnicate'/],
    [['--port', '0', 'status'], /'0' is invalid.*expected a number from 1 to 65535/],
    [['--port', 'x', 'status'], /'x' is invalid/],
    [['status', '--sideways'], /unknown option '--sideways'/],
  ])('%j exits with status 2', async (args, words) => {
    const { code, error } = await cli(args);
    expect(code).toBe(2);
    expect(error).toMatch(words);
  });
});

describe('without a leader', () => {
  it('changes are refused at once, and doctor, status and listpeers still work', async () => {
    const leader = await leaderOf(daemons.slice(0, 3));
    const survivor = await follower();
    const third = daemons.slice(0, 3).find((daemon) => daemon !== leader && daemon !== survivor)!;
    await third.kill();
    const { code: found, out: findings } = await at(survivor, 'doctor');
    expect(found).toBe(1);
    expect(findings).toMatch(/^PROBLEM {2}if one more voter fails, writes are refused$/m);
    expect(findings).toMatch(new RegExp(`^PROBLEM {2}${third.id}: does not answer: `, 'm'));
    await leader.kill();
    await eventually(
      'it knows that there is no leader',
      async () => (await raftInfo(survivor.port)).raft_leader === '',
    );
    for (const args of [['removepeer', third.id], ['transfer']]) {
      const { code, error } = await at(survivor, ...args);
      expect(code).toBe(1);
      expect(error).toMatch(/no leader is known here; retry later/);
    }
    const { code, out } = await at(survivor, 'listpeers');
    expect(code).toBe(0);
    expect(out.split('\n')).toHaveLength(3);
    const noLeader = /^There is no leader\. 1 of 3 voters are up: no quorum, so writes are refused/;
    const { out: status } = await at(survivor, 'status');
    expect(status).toMatch(noLeader);
    // The replication progress of an unreachable member is unknown.
    expect(status).toMatch(new RegExp(`${third.id} +down +\\S+ +- `));
    await Promise.all([leader.start(), third.start()]);
    await leaderOf(daemons.slice(0, 3));
    expect(await ask(survivor.port, 'SET again 1')).toBe('OK');
  });
});

it('bash completion offers the matching subcommands and options', async () => {
  const lines = ['--host queue', '-p 6380 queue', 'queue list', 'get'];
  const script = `eval "$(${join(REPOSITORY, 'bin/helios-cli')} completion bash)"
    for line in "$@"; do
      COMP_WORDS=(helios-cli $line ''); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
      _helios_cli; echo "\${COMPREPLY[@]}"
    done`;
  const { output } = await run('bash', ['-c', script, 'bash', ...lines]);
  const [subcommands, changes, options, nothing] = output
    .split('\n')
    .map((line) => line.split(' '));
  expect(subcommands).toEqual(expect.arrayContaining(['status', 'queue', '--json']));
  expect(changes).toContain('release');
  expect(options).toContain('--older');
  expect(nothing).toEqual(['']);
});
