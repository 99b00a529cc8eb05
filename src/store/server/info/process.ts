// The sections of INFO about this process: server, clients, memory, cpu. Fields of Redis that have
// no meaning in Helios are left out; the test lists them.

import { configStatusFields } from '../../../base/reports/config-status.js';
import { isWildcard } from '../../../config/endpoint.js';
import { hasPlainPort } from '../../settings/client-ports.js';
import { REDIS_VERSION } from '../monitoring/instruments.js';
import type { Server } from '../server.js';
import { type ConnectedClient, modeFor } from '../topology/client-port.js';
import { humanBytes, type InfoField, percentOf, ratioOf } from './format.js';
import { effectiveMaxmemory, processMemoryLimit } from './memory-limit.js';
import { stallingScriptFields, suspendedScriptFields } from './suspended-scripts.js';

const DAY_SECONDS = 86_400;
const CLIENT_CERTIFICATES_MAX = 10;

/** Days until the client port's certificate expires; NaN without TLS. */
export function certificateDaysLeft({ clock, instruments }: Server): number {
  const { certificateExpiresAt: end } = instruments;
  return end === 0 ? Number.NaN : Math.floor((end - clock.now()) / (1000 * DAY_SECONDS));
}

export function serverFields(server: Server, client: ConnectedClient): InfoField[] {
  const { identity, process } = server.instruments;
  const now = server.clock.now();
  const uptime = Math.floor((server.clock.monotonic() - server.stats.startedAt) / 1000);
  const { settings } = server;
  const { listen, tlsPort } = settings.values;
  const bind = isWildcard(listen.host) ? '*' : listen.host;
  const plain = hasPlainPort(settings.values) ? [`name=tcp,bind=${bind},port=${listen.port}`] : [];
  const tls = tlsPort === 0 ? [] : [`name=tls,bind=${bind},port=${tlsPort}`];
  return [
    ['redis_version', REDIS_VERSION],
    ['server_name', 'helios'],
    ['helios_version', identity.version],
    ['helios_deployed', process.isDeployed ? 1 : 0],
    ['redis_git_sha1', '00000000'],
    ['redis_git_dirty', 0],
    ['redis_build_id', identity.version],
    ['redis_mode', modeFor(client, settings, server.group.machine.slots.map !== null)],
    ['os', process.os],
    ['arch_bits', process.archBits],
    ['monotonic_clock', 'POSIX clock_gettime'],
    ['multiplexing_api', 'libuv'],
    ['runtime', process.runtime],
    ['process_id', process.pid],
    ['process_supervised', 'no'],
    ['run_id', identity.runId],
    ['tcp_port', listen.port || tlsPort],
    ['server_time_usec', now * 1000],
    ['uptime_in_seconds', uptime],
    ['uptime_in_days', Math.floor(uptime / DAY_SECONDS)],
    ['hz', settings.text('hz')],
    ['configured_hz', settings.text('hz')],
    ['lru_clock', Math.floor(now / 1000) % 2 ** 24],
    ['executable', process.executable],
    ['config_file', identity.configFile],
    ...Object.entries(configStatusFields(server.instruments.configStatus())),
    ['io_threads_active', 0],
    ['availability_zone', settings.values.availabilityZone],
    ...[...plain, ...tls].map((text, at): InfoField => [`listener${at}`, text]),
    ...(tlsPort === 0 ? [] : [['tls_certificate_days_left', certificateDaysLeft(server)] as const]),
    ...clientCertificateFields(server),
  ];
}

function clientCertificateFields({ clock, instruments }: Server): InfoField[] {
  const earliest = instruments.clientCertificates().slice(0, CLIENT_CERTIFICATES_MAX);
  return earliest.map(({ expiresAt, host, subject }, at) => {
    const days = Math.floor((expiresAt - clock.now()) / (1000 * DAY_SECONDS));
    return [`tls_client_certificate${at}`, `days_left=${days},host=${host},subject=${subject}`];
  });
}

export function clientFields(server: Server): InfoField[] {
  let input = 0;
  let output = 0;
  let blocked = 0;
  let subscribed = 0;
  let watching = 0;
  for (const client of server.clients.values()) {
    input = Math.max(input, client.inputBytes);
    output = Math.max(output, client.outputBytes);
    if (client.blocked) blocked++;
    if (client.multi.watchedKeys > 0) watching++;
    if (client.subscribed) subscribed++;
  }
  return [
    ['connected_clients', server.clients.size],
    ['cluster_connections', 0],
    ['maxclients', server.settings.values.maxclients],
    ...descriptorFields(server),
    ['client_recent_max_input_buffer', input],
    ['client_recent_max_output_buffer', output],
    ['blocked_clients', blocked],
    ['tracking_clients', server.tracking.clients],
    ['pubsub_clients', subscribed],
    ['watching_clients', watching],
    ['clients_in_timeout_table', blocked],
    ['total_blocking_keys', server.waits.keys],
    ['total_blocking_keys_on_nokey', server.waits.groupKeys],
  ];
}

/** In bytes, for INFO memory and MEMORY STATS. */
export interface MemoryReport {
  /** Heap and buffers in use, as V8 counts them. */
  readonly used: number;
  readonly rss: number;
  readonly peak: number;
  readonly atStart: number;
  /** Keys and values, as Helios counts them: what maxmemory limits. */
  readonly dataset: number;
  readonly overhead: number;
  readonly clients: number;
  /** The reserved heap plus off-heap memory in use. */
  readonly active: number;
}

export function memoryReport(server: Server): MemoryReport {
  const { process, memoryAtStart, memoryPeak } = server.instruments;
  const { rss, used, heapTotal, external } = process.memory();
  const dataset = server.group.machine.keyspace.bytes;
  let clients = 0;
  for (const client of server.clients.values()) clients += client.memory;
  return {
    used,
    rss,
    peak: Math.max(memoryPeak, used),
    atStart: memoryAtStart,
    dataset,
    overhead: Math.max(0, used - dataset),
    clients,
    active: heapTotal + external,
  };
}

function externalStringFields({ group }: Server): InfoField[] {
  const { total, diskLimit, externalValues } = group.machine.keyspace;
  return [
    ['external_values', total.externalCount],
    ['external_bytes', total.externalBytes],
    ['disk_capacity', group.capacities.ownDisk],
    ['disk_hard_limit', diskLimit],
    ['value_file_bytes', group.valueFileBytes],
    ['value_buffer_bytes', externalValues.bufferedBytes],
    ['value_file_failing', Number(externalValues.isFailing)],
    ['value_file_missing', externalValues.dropped],
  ];
}

/**
 * `used_memory` is the data size that maxmemory limits, so their ratio is 1 when memory is full, as
 * in Redis. It has no start-up overhead. V8's usage is in the `allocator_*` fields.
 */
export function memoryFields(server: Server): InfoField[] {
  const report = memoryReport(server);
  const { used: allocated, rss, dataset: used, active } = report;
  const { settings, instruments, group } = server;
  const peak = Math.max(instruments.dataPeak, used);
  const { maxmemory, maxmemoryPolicy } = settings.values;
  const total = processMemoryLimit(server);
  return [
    ['used_memory', used],
    ['used_memory_human', humanBytes(used)],
    ['used_memory_rss', rss],
    ['used_memory_rss_human', humanBytes(rss)],
    ['used_memory_peak', peak],
    ['used_memory_peak_human', humanBytes(peak)],
    ['used_memory_peak_perc', percentOf(used, peak)],
    ['used_memory_overhead', 0],
    ['used_memory_startup', 0],
    ['used_memory_dataset', used],
    ['used_memory_dataset_perc', percentOf(used, used)],
    ['used_memory_kept', Math.min(used, instruments.keptBytesMax)],
    ['allocator_allocated', allocated],
    ['allocator_active', active],
    ['allocator_resident', rss],
    ['total_system_memory', total],
    ['total_system_memory_human', humanBytes(total)],
    ['maxmemory', maxmemory],
    ['maxmemory_human', humanBytes(maxmemory)],
    ['maxmemory_policy', maxmemoryPolicy],
    ['effective_maxmemory', effectiveMaxmemory(server)],
    ['memory_capacity', group.capacities.own],
    ['memory_hard_limit', group.capacities.hardLimit],
    ['memory_full', group.entries.outOfMemory ? 1 : 0],
    ...externalStringFields(server),
    ['allocator_frag_ratio', ratioOf(active, allocated)],
    ['allocator_frag_bytes', Math.max(0, active - allocated)],
    ['allocator_rss_ratio', ratioOf(rss, active)],
    ['allocator_rss_bytes', rss - active],
    ['mem_fragmentation_ratio', ratioOf(rss, allocated)],
    ['mem_fragmentation_bytes', rss - allocated],
    ['mem_not_counted_for_evict', 0],
    ['mem_clients_normal', report.clients],
    ['mem_clients_slaves', 0],
    ['mem_replication_backlog', 0],
    ['mem_cluster_links', 0],
    ['mem_allocator', 'v8'],
    ['active_defrag_running', 0],
    ['lazyfree_pending_objects', 0],
    ['lazyfreed_objects', 0],
    ...scriptFields(server),
    ...suspendedScriptFields(server),
    ...stallingScriptFields(server),
  ];
}

function scriptFields({ group }: Server): InfoField[] {
  const { scripting } = group.machine;
  const functions = scripting?.functions;
  const engines = [scripting?.engineBytes ?? 0, functions?.engineBytes ?? 0] as const;
  const code = [scripting?.codeBytes ?? 0, functions?.codeBytes ?? 0] as const;
  const engineTotal = engines[0] + engines[1];
  const codeTotal = code[0] + code[1];
  return [
    ['used_memory_lua', engines[0]],
    ['used_memory_lua_human', humanBytes(engines[0])],
    ['used_memory_vm_eval', engines[0]],
    ['used_memory_vm_functions', engines[1]],
    ['used_memory_vm_total', engineTotal],
    ['used_memory_vm_total_human', humanBytes(engineTotal)],
    ['used_memory_scripts_eval', code[0]],
    ['used_memory_functions', code[1]],
    ['used_memory_scripts', codeTotal],
    ['used_memory_scripts_human', humanBytes(codeTotal)],
    ['number_of_cached_scripts', scripting?.cache.size ?? 0],
    ['number_of_legacy_scripts', scripting?.cache.legacy.size ?? 0],
    ['used_memory_legacy_scripts', scripting?.cache.legacy.bytes ?? 0],
    ['loaded_scripts_limit_perc', Math.floor(100 * (scripting?.cache.loadedShare ?? 0))],
    ['number_of_functions', functions?.functionCount ?? 0],
    ['number_of_libraries', functions?.libraryCount ?? 0],
  ];
}

export function cpuFields(server: Server): InfoField[] {
  const { user, system } = server.instruments.process.cpu();
  return [
    ['used_cpu_sys', system.toFixed(6)],
    ['used_cpu_user', user.toFixed(6)],
    ['used_cpu_sys_children', '0.000000'],
    ['used_cpu_user_children', '0.000000'],
  ];
}

function descriptorFields({ instruments }: Server): InfoField[] {
  const usage = instruments.process.clientDescriptors?.();
  if (usage === undefined || !Number.isFinite(usage.budget)) return [];
  return [
    ['client_descriptors', usage.used],
    ['client_descriptors_max', usage.budget],
  ];
}
