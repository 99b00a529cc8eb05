// INFO: its sections, fields, and the names that dashboards read.

import { beforeEach, describe, expect, it } from 'vitest';
import { CONDITION } from '../../../../../src/base/protocol/conditions.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { humanBytes } from '../../../../../src/store/server/info/format.js';
import { infoText } from '../../../../../src/store/server/info/sections.js';
import { CommandStats } from '../../../../../src/store/server/monitoring/stats.js';
import { setConfig, settingsOf } from '../../../../harness/settings.js';
import { LEADER, NOW } from '../fake-group.js';
import { FakeServer } from '../fake-server.js';

let server: FakeServer;

beforeEach(() => {
  server = new FakeServer();
});

function field(name: string, ...sections: string[]): string | undefined {
  const line = infoText(server, { local: '' }, sections)
    .split('\r\n')
    .find((one) => one.startsWith(`${name}:`));
  return line?.slice(name.length + 1);
}

const titles = (...sections: string[]): string[] =>
  [...infoText(server, { local: '' }, sections).matchAll(/^# (.+)\r$/gm)].map((match) => match[1]!);

describe('sections', () => {
  it('default to the standard set plus Raft', () => {
    expect(titles()).toEqual([
      'Server',
      'Clients',
      'Memory',
      'Persistence',
      'Stats',
      'Replication',
      'Raft',
      'CPU',
      'Modules',
      'Errorstats',
      'Cluster',
      'Keyspace',
    ]);
    expect(titles('all')).toContain('Commandstats');
    expect(titles('everything')).toContain('Latencystats');
  });

  it('can be chosen by name, several at once, in any case', () => {
    expect(titles('KEYSPACE', 'cpu')).toEqual(['CPU', 'Keyspace']);
    expect(titles('default', 'commandstats')).toContain('Commandstats');
    expect(infoText(server, { local: '' }, ['nosuch'])).toBe('');
  });

  it('are separated by an empty line and end with one newline', () => {
    expect(infoText(server, { local: '' }, ['cluster', 'keyspace'])).toBe(
      '# Cluster\r\ncluster_enabled:0\r\nhelios_sharded:0\r\n\r\n# Keyspace\r\n',
    );
  });
});

describe('INFO fields', () => {
  it('identify the server', () => {
    expect(field('redis_version')).toBe('7.2.4');
    expect(field('helios_version')).toBe('0.1.0');
    expect(field('uptime_in_days')).toBe('1');
    expect(field('run_id')).toBe('a'.repeat(40));
    server.settings.values = settingsOf('-listen=:7001').values;
    expect(field('tcp_port')).toBe('7001');
  });

  it('count clients by state', () => {
    server.connect().blocked = true;
    server.connect().subscriptions.patterns = 1;
    server.connect().inputBytes = 77;
    expect(field('connected_clients')).toBe('3');
    expect(field('blocked_clients')).toBe('1');
    expect(field('pubsub_clients')).toBe('1');
    expect(field('client_recent_max_input_buffer')).toBe('77');
  });

  it('report memory usage', () => {
    setConfig(server.settings, ['maxmemory', '512mb', 'maxmemory-policy', 'allkeys-lru']);
    expect(field('allocator_allocated')).toBe(String(50 * 2 ** 20));
    expect(field('maxmemory_human')).toBe('512.00M');
    expect(field('maxmemory_policy')).toBe('allkeys-lru');
    expect(field('mem_fragmentation_ratio')).toBe('2.00');
  });

  it('show used_memory at maxmemory when the dataset is full', () => {
    const { keyspace } = server.group;
    for (let i = 0; i < 100; i++) keyspace.database(0).set(`key:${i}`, 'x'.repeat(1000));
    setConfig(server.settings, ['maxmemory', String(keyspace.bytes)]);
    expect(field('used_memory')).toBe(field('maxmemory'));
    expect(field('used_memory_dataset')).toBe(field('maxmemory'));
    expect(field('used_memory_human')).toMatch(/^1\d\d\.\d\dK$/);
    expect(field('used_memory_peak_perc')).toBe('100.00%');
  });

  it('report the persistence state', () => {
    expect(field('rdb_last_save_time')).toBe(String((NOW - 60_000) / 1000));
    expect(field('aof_current_size')).toBe('1500');
    expect(field('rdb_last_bgsave_time_sec')).toBe('2');
    server.group.disk = { ...server.group.disk, snapshotRunning: true, lastSnapshotOk: false };
    expect(field('rdb_bgsave_in_progress')).toBe('1');
    expect(field('rdb_last_bgsave_status')).toBe('err');
    expect(field('loading')).toBe('0');
    server.group.refused = new ErrorReply('LOADING Helios is loading the dataset in memory');
    expect(field('loading')).toBe('1');
  });

  it('show the leader as master with its members', () => {
    expect(field('role')).toBe('master');
    expect(field('connected_slaves')).toBe('1');
    expect(field('slave1')).toBe('ip=10.0.0.3,port=7000,state=wait_bgsave,offset=7,lag=1');
    expect(field('master_host')).toBeUndefined();
  });

  it('show any other member as slave of the leader', () => {
    server.group.current = { ...LEADER, role: 'Learner', leaderId: 'node-2' };
    expect(field('role')).toBe('slave');
    expect(field('master_host')).toBe('10.0.0.2');
    expect(field('master_port')).toBe('7000');
    expect(field('master_link_status')).toBe('up');
    server.group.conditions = CONDITION.electing;
    server.group.current = { ...LEADER, role: 'Candidate', leaderId: '', leaderAddress: '' };
    expect(field('master_link_status')).toBe('down');
  });

  it('show the link as down while a member may be behind', () => {
    server.group.current = { ...LEADER, role: 'Follower' };
    server.group.conditions = CONDITION['lag-unknown'];
    expect(field('master_link_status')).toBe('down');
    expect(field('master_sync_in_progress')).toBe('0');
    server.group.current = { ...LEADER, role: 'Follower', behind: true };
    expect(field('master_link_status')).toBe('down');
    expect(field('master_sync_in_progress')).toBe('1');
  });

  it('show the state of raft', () => {
    expect(field('raft_enabled')).toBe('true');
    expect(field('raft_state')).toBe('Leader');
    expect(field('raft_leader')).toBe('node-1');
    expect(field('raft_term')).toBe('3');
    expect(field('raft_last_log_index')).toBe('42');
    expect(field('raft_peer0')).toBe(
      'id=node-2,addr=10.0.0.2:7000,state=replicate,match=42,lag=0,connected=true',
    );
    expect(field('raft_fsync_usec_p50')).toBe('120');
    expect(field('raft_replication_usec_max')).toBe('9000');
  });

  it('list databases with keys, and the mean time to live', () => {
    const database = server.group.keyspace.database(2);
    database.set('a', '1');
    database.set('b', '1');
    database.set('c', '1');
    database.setExpireAt('a', NOW + 1000);
    database.setExpireAt('b', NOW + 3000);
    expect(field('db2')).toBe('keys=3,expires=2,avg_ttl=2000');
    expect(field('db0')).toBeUndefined();
  });

  it('list commands that were used, errors, and percentiles', () => {
    const get = new CommandStats('read');
    Object.assign(get, { calls: 2, micros: 31, rejected: 1, failed: 0 });
    get.latency.record(15);
    server.stats.commands.set('config|get', get);
    server.stats.commands.set('set', new CommandStats('read'));
    expect(field('cmdstat_config|get', 'commandstats')).toBe(
      'calls=2,usec=31,usec_per_call=15.50,rejected_calls=1,failed_calls=0',
    );
    expect(field('cmdstat_set', 'commandstats')).toBeUndefined();
    expect(field('errorstat_ERR')).toBe('count=2');
    expect(field('total_error_replies')).toBe('2');
    expect(field('latency_percentiles_usec_config|get', 'latencystats')).toBe(
      'p50=15.000,p99=15.000,p99.9=15.000',
    );
    setConfig(server.settings, ['latency-tracking', 'no']);
    expect(infoText(server, { local: '' }, ['latencystats'])).toBe('# Latencystats\r\n');
  });
});

describe('format', () => {
  it('prints bytes with a unit', () => {
    expect([0, 1023, 1024, 1082928, 23.54 * 2 ** 30].map(humanBytes)).toEqual([
      '0B',
      '1023B',
      '1.00K',
      '1.03M',
      '23.54G',
    ]);
  });
});
