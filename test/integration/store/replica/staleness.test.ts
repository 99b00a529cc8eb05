// Bounded-staleness reads, and reads over HTTP on the minority side of a partition.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Staleness } from '../../../../src/store/replica/reads/staleness.js';
import { eventually } from '../../../harness/waiting.js';
import { PartitionedNodes } from './partitioned-nodes.js';

/** A member with a limit of 2 s, which has only a monotonic clock. */
function member() {
  let now = 0;
  const probes: number[] = [];
  const core = { leader: 'leader', readIndex: (id: number) => void probes.push(id) };
  const machine = { appliedIndex: 5 };
  const staleness = new Staleness({ core, machine, clock: { monotonic: () => now } });
  staleness.limitMs = 2000;
  staleness.poll(now);
  const runTo = (end: number): void => {
    while (now < end) {
      now += 50;
      staleness.poll(now);
    }
  };
  const stall = (ms: number): void => {
    now += ms;
  };
  return { staleness, probes, core, machine, runTo, stall };
}

describe('the age of local data', () => {
  it('counts from when a probe was sent, however late its answer arrives', () => {
    const { staleness, probes, runTo } = member();
    runTo(2000);
    staleness.answered(probes[0]!, 5);
    staleness.answered(probes[1]!, 5);
    runTo(2400);
    expect(staleness.verdict()).toBe('fresh');
    runTo(2450);
    expect(staleness.verdict()).toBe('stale');
  });

  it('is not renewed by a refusal, or by an index that is not applied yet', () => {
    const { staleness, probes, machine, runTo } = member();
    runTo(1500);
    staleness.answered(probes[0]!, -1);
    staleness.answered(probes[1]!, 9);
    expect(staleness.verdict()).toBe('stale');
    machine.appliedIndex = 9;
    expect(staleness.verdict()).toBe('fresh');
  });

  it('is unknown for a limited time after a stall, and only while there is a leader', () => {
    const { staleness, probes, core, runTo, stall } = member();
    staleness.answered(probes[0]!, 5);
    stall(5000);
    expect(staleness.verdict()).toBe('unknown');
    core.leader = '';
    expect(staleness.verdict()).toBe('stale');
    core.leader = 'leader';
    runTo(6100);
    stall(5000);
    expect(staleness.verdict()).toBe('stale');
  });

  it('is not measured repeatedly when the staleness limit is off', () => {
    const { staleness, probes, runTo } = member();
    staleness.limitMs = 0;
    runTo(5000);
    expect(probes).toHaveLength(1);
  });
});

describe('a node in a minority partition', () => {
  const nodes = new PartitionedNodes();
  const LISTINGS = [
    '/v1/queues/',
    '/v1/queues/?stats=true',
    '/v1/queues/?stats=true&limit=5',
    ...['stats', 'jobs', 'dlq', 'workers', 'schedules', 'rate_limit'].map(
      (path) => `/v1/queues/work/${path}`,
    ),
    '/v1/mail/queue',
    '/v1/mail/destinations',
    '/v1/mail/nodes',
    '/v1/limits',
    '/api/v1/kv/key',
  ];

  function http(path: string, body?: object): Promise<Response> {
    const [, address] = /HTTP API \{"address":"([^"]+)"/.exec(nodes.node(3).log.lines.join())!;
    const request = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
    return fetch(`http://${address}${path}`, request);
  }

  async function expectListings(status: number): Promise<void> {
    for (const path of LISTINGS) {
      const response = await http(path);
      expect(response.status, `${path} ${await response.text()}`).toBe(status);
    }
  }

  beforeAll(async () => {
    await nodes.start(3, 0, ['-gateway-listen=127.0.0.1:0', '-write-timeout=1m']);
    await nodes.answers(3, 'SET key value', 'OK');
    await http('/v1/queues/work/enqueue', { payload: 1 });
    await expectListings(200);
    await nodes.ask(3, 'CONFIG SET helios-default-read-level local');
    await nodes.ask(3, 'READONLY');
  });
  afterAll(() => nodes.group.stop());

  it('serves queue statistics and listings over HTTP while a write is waiting', async () => {
    nodes.partition([1, 2]);
    const write = http('/v1/queues/work/enqueue', { payload: 2 });
    await eventually('the write waits', () => nodes.node(3).components.writes.proposals.bytes > 0);
    await expectListings(200);
    expect(await (await http('/v1/queues/work/stats')).json()).toMatchObject({ ready: 1 });
    nodes.heal();
    await write;
  });

  it('refuses local reads beyond read_max_staleness, until it has caught up', async () => {
    await nodes.answers(3, 'RAFT.READY', 'OK');
    expect(await nodes.ask(3, 'CONFIG SET helios-read-max-staleness-ms -5')).toMatch(/^ERR/);
    expect(await nodes.ask(3, 'CONFIG SET helios-read-max-staleness-ms 1h')).toBe('OK');
    expect(await nodes.ask(3, 'GET key')).toBe('value');
    nodes.partition([1, 2]);
    await nodes.answers(1, 'SET key newer', 'OK');
    expect(await nodes.ask(3, 'GET key')).toBe('value');

    await nodes.ask(3, 'CONFIG SET helios-read-max-staleness-ms 500');
    await nodes.answers(3, 'GET key', 'read_max_staleness');
    for (const line of [
      'SCAN 0',
      'KEYS *',
      'DBSIZE',
      'EVAL_RO return 0',
      'XREAD BLOCK 0 STREAMS s 0',
    ]) {
      expect(await nodes.ask(3, line), line).toMatch(/^CLUSTERDOWN .*read_max_staleness/);
    }
    await expect(nodes.node(3).client.multi().get('key').exec()).rejects.toThrow('staleness');
    expect(await nodes.ask(3, 'CONFIG SET min-replicas-to-write 3')).toBe('OK');
    expect(await nodes.ask(3, "EVAL return(redis.call('get','key')) 0")).toContain('staleness');
    expect(await nodes.ask(3, 'PING')).toBe('PONG');
    await expectListings(503);
    nodes.heal();
    await nodes.answers(3, 'GET key', 'newer');
  });
});
