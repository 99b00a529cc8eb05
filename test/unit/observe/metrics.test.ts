// Metrics for Prometheus, and health checks.

import { afterEach, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../src/observe/logger.js';
import type { HttpListener } from '../../../src/platform/http/http.js';
import { listenMetrics, Metrics } from '../../../src/store/metrics/metrics.js';
import { ErrorReply } from '../../../src/store/resp/reply.js';
import { CommandStats } from '../../../src/store/server/monitoring/stats.js';
import { setConfig } from '../../harness/settings.js';
import { until } from '../../harness/waiting.js';
import { LEADER } from '../store/server/fake-group.js';
import { FakeServer } from '../store/server/fake-server.js';

const server = new FakeServer();
const metrics = new Metrics(server);
let listener: HttpListener | undefined;

afterEach(async () => {
  await listener?.close();
  listener = undefined;
});

async function metric(line: string): Promise<number> {
  const found = (await metrics.text()).split('\n').find((one) => one.startsWith(`${line} `));
  if (found === undefined) throw new Error(`no metric ${line}`);
  return Number(found.slice(line.length + 1));
}

describe('metrics', () => {
  it('have the names that dashboards expect', async () => {
    server.group.keyspace.database(0).set('a', '1');
    server.group.keyspace.database(0).set('b', '2');
    server.group.keyspace.database(5).set('c', '3');
    setConfig(server.settings, ['maxmemory', '100mb']);
    const get = new CommandStats('read');
    get.calls = 12;
    server.stats.commands.set('get', get);
    expect(await metric('valkey_up')).toBe(1);
    expect(await metric('valkey_db0_keys')).toBe(2);
    expect(await metric('valkey_db5_keys')).toBe(1);
    expect(await metric('valkey_db15_keys')).toBe(0);
    expect(await metric('atlas_store_keys')).toBe(3);
    expect(await metric('valkey_used_memory_bytes')).toBe(server.group.keyspace.bytes);
    expect(await metric('valkey_maxmemory_bytes')).toBe(100 * 2 ** 20);
    expect(await metric('valkey_commands_processed_total')).toBe(1000);
    expect(await metric('valkey_commands_total{cmd="get"}')).toBe(12);
    expect(await metric('valkey_connected_clients')).toBe(0);
  });

  it('have the names, labels and values of redis_exporter', async () => {
    server.group.keyspace.database(5).setExpireAt('c', server.clock.now() + 9000);
    const get = server.stats.commands.get('get')!;
    for (const micros of [3, 3, 100]) get.latency.record(micros);
    get.micros = 106;
    server.stats.errors.set('WRONG"TYPE', 4);
    expect(await metric('redis_up')).toBe(1);
    expect(await metric('redis_memory_used_bytes')).toBe(server.group.keyspace.bytes);
    expect(await metric('redis_memory_max_bytes')).toBe(100 * 2 ** 20);
    expect(await metric('redis_db_keys{db="db0"}')).toBe(2);
    expect(await metric('redis_db_keys{db="db15"}')).toBe(0);
    expect(await metric('redis_db_keys_expiring{db="db5"}')).toBe(1);
    expect(await metric('redis_db_avg_ttl_seconds{db="db5"}')).toBe(9);
    expect(await metric('redis_commands_total{cmd="get"}')).toBe(12);
    expect(await metric('redis_commands_duration_seconds_total{cmd="get"}')).toBeCloseTo(106e-6);
    expect(await metric('redis_commands_latencies_usec_bucket{cmd="get",le="4"}')).toBe(2);
    expect(await metric('redis_commands_latencies_usec_bucket{cmd="get",le="+Inf"}')).toBe(3);
    expect(await metric('redis_errors_total{err="WRONG\\"TYPE"}')).toBe(4);
    expect(await metric('redis_rdb_last_bgsave_status')).toBe(1);
    expect(await metric('redis_connected_slaves')).toBe(1);
    const follower = '{slave_ip="10.0.0.3",slave_port="7000",slave_state="wait_bgsave"}';
    expect(await metric(`redis_connected_slave_offset_bytes${follower}`)).toBe(7);
    const text = await metrics.text();
    expect(text).toMatch(/^redis_instance_info\{role="master",redis_version="7\.2\.4",.*\} 1$/m);
    expect(text).not.toContain('redis_slave_info{');
    server.group.current = { ...LEADER, role: 'Follower', leaderId: 'node-2' };
    const master = 'master_host="10.0.0.2",master_port="7000"';
    expect(await metric(`redis_slave_info{${master},read_only="0"}`)).toBe(1);
    expect(await metric(`redis_master_link_up{${master}}`)).toBe(1);
    server.group.current = LEADER;
  });

  it('report the current value of counters at each scrape', async () => {
    expect(await metric('valkey_commands_processed_total')).toBe(1000);
    server.stats.commandsProcessed = 1001;
    expect(await metric('valkey_commands_processed_total')).toBe(1001);
  });

  it('report the Raft state and omit removed peers', async () => {
    expect(await metric('helios_raft_is_leader')).toBe(1);
    expect(await metric('helios_raft_term')).toBe(3);
    expect(await metric('helios_raft_commit_index')).toBe(41);
    expect(await metric('helios_raft_applied_index')).toBe(40);
    expect(await metric('helios_raft_last_index')).toBe(42);
    expect(await metric('helios_raft_elections_total')).toBe(2);
    expect(await metric('helios_raft_peer_match_index{peer="node-2"}')).toBe(42);
    expect(await metric('helios_raft_peer_lag{peer="node-3"}')).toBe(35);
    expect(await metric('helios_fsync_seconds{quantile="0.99"}')).toBeCloseTo(0.0009);
    expect(await metric('helios_replication_seconds{quantile="1"}')).toBeCloseTo(0.009);
    server.group.current = { ...LEADER, role: 'Follower', peers: [] };
    expect(await metric('helios_raft_is_leader')).toBe(0);
    expect(await metrics.text()).not.toContain('peer="node-3"');
  });

  it('include Node.js process metrics on request', async () => {
    const text = await new Metrics(server).withProcessMetrics().text();
    expect(text).toContain('process_resident_memory_bytes');
    expect(text).toContain('nodejs_eventloop_lag_seconds');
  });
});

describe('listener', () => {
  let isLoading = false;

  async function request(
    path: string,
    init?: RequestInit,
  ): Promise<{ status: number; text: string }> {
    listener ??= await listenMetrics({
      host: '127.0.0.1',
      port: 0,
      metrics: () => (isLoading ? null : metrics),
      logger: silentLogger,
    });
    const response = await fetch(`http://127.0.0.1:${listener.port}${path}`, init);
    return { status: response.status, text: await response.text() };
  }

  it('reports live but not ready while the node loads its data', async () => {
    isLoading = true;
    expect(await request('/livez')).toEqual({ status: 200, text: 'ok\n' });
    for (const path of ['/readyz', '/healthz', '/metrics']) {
      expect(await request(path)).toMatchObject({
        status: 503,
        text: expect.stringMatching(/LOADING/),
      });
    }
    expect((await request('/other')).status).toBe(404);
    isLoading = false;
  });

  it('serves the metrics', async () => {
    const { status, text } = await request('/metrics?x=1');
    expect(status).toBe(200);
    expect(text).toContain('# TYPE valkey_commands_processed_total counter');
    expect(text).toContain('# TYPE valkey_db0_keys gauge');
  });

  it('reports healthy while reads and writes work, and otherwise gives the reason', async () => {
    server.group.automatic = true;
    expect(await request('/healthz')).toEqual({ status: 200, text: 'ok\n' });
    server.group.refused = new ErrorReply('CLUSTERDOWN no leader');
    expect(await request('/healthz')).toEqual({ status: 503, text: 'CLUSTERDOWN no leader\n' });
    expect((await request('/readyz')).status).toBe(503);
    expect((await request('/livez')).status).toBe(200);
    server.group.refused = null;
    server.group.automatic = false;
    const pendingResponse = request('/readyz');
    await until(() => server.group.reads.length > 0);
    server.clock.advance(1000);
    expect(await pendingResponse).toMatchObject({
      status: 503,
      text: expect.stringMatching(/answer reads/),
    });
  });

  it('responds to other paths, methods and bodies with the right status', async () => {
    expect((await request('/nothing')).status).toBe(404);
    expect((await request('/metrics', { method: 'DELETE' })).status).toBe(405);
    expect((await request('/metrics', { method: 'POST', body: 'x' })).status).toBe(405);
  });
});
