// Runs the quick start for three local nodes as a user would type it, including a failover. Then
// sends the commands that the Elemta mail server uses.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { allocateNodes, Cluster, peerList } from '../harness/cluster.js';
import { Daemon } from '../harness/daemon.js';
import { cli, hasPrograms, shell } from '../harness/programs.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';

const CAN_RUN = hasPrograms('redis-cli');
/** The three command lines of the quick start, with free ports. */
async function quickStart(): Promise<Cluster> {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, 3);
  const daemons = places.map((place) => {
    const { id, port, raftPort, dataDir } = place;
    const flags = [
      `-data-dir=${dataDir}`,
      `-listen=:${port}`,
      '-raft=true',
      `-raft-node-id=${id}`,
      `-raft-addr=127.0.0.1:${raftPort}`,
      `-raft-data-dir=${dataDir}/raft`,
    ];
    const peers = peerList(places.filter((other) => other !== place));
    return new Daemon(place, flags, { env: { HELIOS_RAFT_PEERS: peers } });
  });
  return new Cluster(directory, daemons);
}

describe.skipIf(!CAN_RUN)('the quick start', () => {
  let cluster: Cluster;
  let ports: number[];

  beforeAll(async () => {
    cluster = await quickStart();
    ports = cluster.ports;
    await cluster.startAll();
  });
  afterAll(() => cluster?.stop());

  const followers = async (): Promise<Daemon[]> => cluster.others(await cluster.leader());

  it('starts one leader and two followers that agree on it', async () => {
    const states = await Promise.all(
      ports.map((port) => shell(`redis-cli -p ${port} INFO | tr -d '\\r' | grep raft_state`)),
    );
    expect(states.map((line) => line.replace(/\s/g, '')).sort()).toEqual([
      'raft_state:Follower',
      'raft_state:Follower',
      'raft_state:Leader',
    ]);
    const leaders = await Promise.all(
      ports.map((port) => shell(`redis-cli -p ${port} INFO | tr -d '\\r' | grep raft_leader:`)),
    );
    expect(new Set(leaders)).toEqual(new Set([`raft_leader:${(await cluster.leader()).id}`]));
    const info = await cli(ports[0]!, 'INFO');
    for (const field of [
      'raft_enabled:true',
      'raft_term:',
      'raft_commit_index:',
      'raft_applied_index:',
    ]) {
      expect(info).toContain(field);
    }
  });

  it('answers PING at every port', async () => {
    for (const port of ports) expect(await cli(port, 'PING')).toBe('PONG');
  });

  it('logs the election', async () => {
    const { output } = await cluster.leader();
    expect(output).toMatch(/\[INFO\] raft: Starting election \[term \d+\]/);
    expect(output).toMatch(/\[INFO\] raft: Won election \[votes [23] term \d+\]/);
    expect(output).toMatch(/\[INFO\] raft: Entering leader state \[term \d+\]/);
  });

  it('reads at one node what was written at another', async () => {
    expect(await cli(ports[0]!, 'SET', 'mykey', 'hello cluster')).toBe('OK');
    expect(await cli(ports[1]!, 'GET', 'mykey')).toBe('hello cluster');
    const [follower, other] = await followers();
    expect(await cli(follower!.port, 'SET', 'mykey', 'from a follower')).toBe('OK');
    expect(await cli(other!.port, 'GET', 'mykey')).toBe('from a follower');
    expect(await cli((await cluster.leader()).port, 'GET', 'mykey')).toBe('from a follower');
  });

  it.each(['SIGTERM', 'SIGKILL'] as const)(
    'accepts writes at once after %s of the leader',
    async (signal) => {
      const leader = await cluster.leader();
      const [follower] = await followers();
      const { port } = follower!;
      await cli(port, 'SET', 'before', signal);
      const ended = leader.end(signal);
      if (signal === 'SIGKILL') await ended;
      // `npm run tool -- bench-failover` measures how long it takes.
      expect(await cli(port, 'SET', 'failover-test', `still-working ${signal}`)).toBe('OK');
      expect(await cli(port, 'GET', 'before')).toBe(signal);
      expect(await ended).toBe(signal === 'SIGTERM' ? 0 : null);
      await leader.start();
      await cluster.leader();
      expect(new Set(await cluster.digests()).size).toBe(1);
      const text = `still-working ${signal}`;
      expect(await cli(leader.port, 'GET', 'failover-test')).toBe(text);
    },
  );

  it('runs the rate limiter of a mail server', async () => {
    const key = 'elemta:ratelimit:ip:1.2.3.4';
    const now = 1_700_000_060;
    const [a, b, c] = ports as [number, number, number];
    expect(await cli(a, 'ZREMRANGEBYSCORE', key, '0', String(now - 60))).toBe('0');
    expect(await cli(b, 'ZCOUNT', key, String(now - 60), String(now))).toBe('0');
    expect(await cli(c, 'ZADD', key, String(now), `req_${now}_001`)).toBe('1');
    expect(await cli(a, 'EXPIRE', key, '120')).toBe('1');
    expect(await cli(b, 'ZRANGE', key, '0', '-1', 'WITHSCORES')).toBe(`req_${now}_001\n${now}`);
    expect(await cli(c, 'ZCARD', key)).toBe('1');
    expect(await cli(a, 'ZADD', 'elemta:ratelimit:ip:::1', String(now), 'x')).toBe('1');
    const wanted = ['elemta:ratelimit:ip:1.2.3.4', 'elemta:ratelimit:ip:::1'];
    for (const port of ports) {
      const scanned = await cli(port, '--scan', '--pattern', 'elemta:ratelimit:*');
      expect(scanned.split('\n').sort()).toEqual(wanted.sort());
      expect((await cli(port, 'KEYS', 'elemta:ratelimit:*')).split('\n').sort()).toEqual(wanted);
    }
    expect(await cli(a, 'SETEX', 'elemta:ratelimit:k:tokens', '60', '19.000000')).toBe('OK');
    expect(await cli(b, 'GET', 'elemta:ratelimit:k:tokens')).toBe('19.000000');
  });

  it('gives a lock to one node, and to the next when it has expired', async () => {
    const [a, b, c] = ports as [number, number, number];
    const lock = 'elemta:cluster:leader';
    expect(await cli(a, 'SET', lock, 'node1', 'NX', 'PX', '500')).toBe('OK');
    await eventually(
      'the lock is free',
      async () => (await cli(b, 'SET', lock, 'node2', 'NX', 'EX', '30')) === 'OK',
    );
    expect(await cli(c, 'SET', lock, 'node3', 'NX', 'EX', '30')).toBe('');
    expect(await cli(c, 'GET', lock)).toBe('node2');
    for (const port of ports) {
      const ttl = Number(await cli(port, 'TTL', lock));
      expect(ttl).toBeGreaterThan(20);
      expect(ttl).toBeLessThanOrEqual(30);
    }
    expect(await cli(a, 'SET', 'elemta:cluster:nodes:n1', '{"id":"n1"}', 'EX', '30')).toBe('OK');
    expect(await cli(b, 'KEYS', 'elemta:cluster:nodes:*')).toBe('elemta:cluster:nodes:n1');
    expect(await cli(c, 'GET', 'elemta:cluster:nodes:n1')).toBe('{"id":"n1"}');
  });

  it('shares a sorted-set queue and delivery counters among all nodes', async () => {
    const [a, b, c] = ports as [number, number, number];
    expect(await cli(a, 'ZADD', 'q:queue:pending', '1', 'a')).toBe('1');
    expect(await cli(b, '-3', 'ZPOPMIN', 'q:queue:pending', '1')).toBe('a\n1');
    expect(await cli(c, 'ZCARD', 'q:queue:pending')).toBe('0');
    expect(await cli(a, 'ZADD', 'q:queue:processing', '1699999999.5', 'job')).toBe('1');
    const due = ['ZRANGEBYSCORE', 'q:queue:processing', '-inf', '1700000000.000000'];
    expect(await cli(b, ...due)).toBe('job');
    expect(await cli(c, 'ZREM', 'q:queue:processing', 'job')).toBe('1');
    for (let i = 1; i <= 3; i++) {
      expect(await cli(ports[i % 3]!, 'INCR', 'elemta:metrics:delivered')).toBe(String(i));
    }
    expect(await cli(b, 'EXPIRE', 'elemta:metrics:delivered', '86400')).toBe('1');
    expect(await cli(c, 'LPUSH', 'elemta:metrics:recent_errors', 'e1', 'e2', 'e3')).toBe('3');
    expect(await cli(a, 'LTRIM', 'elemta:metrics:recent_errors', '0', '1')).toBe('OK');
    expect(await cli(b, 'LRANGE', 'elemta:metrics:recent_errors', '0', '9')).toBe('e3\ne2');
  });

  it('answers monitoring commands', async () => {
    for (const port of ports) {
      expect(await shell(`redis-cli -p ${port} INFO memory | grep used_memory_human`)).toMatch(
        /^used_memory_human:[\d.]+[BKMG]\s*$/,
      );
      expect(await shell(`redis-cli -p ${port} INFO clients | grep connected_clients`)).toMatch(
        /^connected_clients:[1-9]\d*\s*$/,
      );
      expect(await cli(port, 'SLOWLOG', 'RESET')).toBe('OK');
      expect(await cli(port, 'SLOWLOG', 'LEN')).toMatch(/^\d+$/);
      await cli(port, 'SLOWLOG', 'GET', '10');
    }
  });

  it('has equal data everywhere after 200 pipelined writes at each node', async () => {
    const lines = Array.from({ length: 200 }, (_, i) => `APPEND log:${i % 7} ${i},`).join('\n');
    await Promise.all(ports.map((port) => shell(`printf '${lines}\\n' | redis-cli -p ${port}`)));
    expect(new Set(await cluster.digests()).size).toBe(1);
    const once = Array.from({ length: 200 }, (_, i) => (i % 7 === 0 ? `${i},` : '')).join('');
    expect(await cli(ports[0]!, 'STRLEN', 'log:0')).toBe(String(3 * once.length));
  });
});
