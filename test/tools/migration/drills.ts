// Migrations under load. Each drill throws if data differs, and otherwise returns a summary.

import assert from 'node:assert/strict';
import type { Redis } from 'ioredis';
import { databaseContents } from '../../harness/database-contents.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Load } from './load.js';
import { COPY_MS_MAX, type Importer, type Rig, SHARDS } from './rig.js';

export interface DrillOptions {
  readonly nodes: number;
  readonly seed: number;
  /** Rounds of traffic in each phase. */
  readonly rounds: number;
}

const BALLAST_KEYS = 1000;
const BALLAST_BYTES = 8000;
/** Longer than the default repl-timeout. */
const SLOW_COPY_MS = 70_000;
const SETTLE_MS = 20_000;

/** Migrates a server in and back out. With `isSlow`, each copy takes longer than repl-timeout. */
export async function roundTrip(rig: Rig, options: DrillOptions, isSlow = false): Promise<string> {
  const source = await rig.redis(...(isSlow ? ['--timeout', '30'] : []));
  const ports = await rig.helios(options.nodes);
  const [port] = ports;
  const load = await Load.prepare(rig.client(source.port), options.seed);
  if (isSlow) await ask(source.port, `DEBUG POPULATE ${BALLAST_KEYS} ballast ${BALLAST_BYTES}`);
  let msPerByte = isSlow ? SLOW_COPY_MS / BALLAST_KEYS / BALLAST_BYTES : 0;
  const via = isSlow ? await rig.proxy(port, ({ length }) => sleep(length * msPerByte)) : port;
  const ended = load.run(rig.client(source.port));
  await moreRounds(load, options.rounds);
  await ask(source.port, 'BGSAVE');
  const begun = Date.now();
  const importer = rig.importer(source.port, via);
  await importer.copied();
  const copyMs = Date.now() - begun;
  msPerByte = 0;
  await ask(source.port, 'BGSAVE');
  await moreRounds(load, options.rounds);
  const report = await cutOver(importer);
  assert.match(await ended, /^NOREPLICAS/);
  await load.checkLedger(rig.client(port));
  for (const db of [0, 3]) await checkSameData(rig, [source.port], port, db);
  const outMs = await migrateOut(rig, ports, load, options.rounds, isSlow);
  return `${load.commands} commands; copy in ${copyMs} ms, out ${outMs} ms. ${report}`;
}

/** Follows docs/migrate/leaving.md. Returns how long the full synchronization took. */
async function migrateOut(
  rig: Rig,
  ports: readonly number[],
  load: Load,
  rounds: number,
  isSlow: boolean,
): Promise<number> {
  const port = ports[0]!;
  const delayMicros = isSlow ? (1000 * SLOW_COPY_MS) / BALLAST_KEYS : 0;
  const next = await rig.redis(
    '--key-load-delay',
    String(delayMicros),
    '--loading-process-events-interval-bytes',
    '1024',
  );
  const infoOf = (at: number) => infoAt(at, 'replication');
  const ended = load.run(rig.client(ports.at(-1)!));
  const begun = Date.now();
  await ask(next.port, `REPLICAOF 127.0.0.1 ${port}`);
  const isUp = async () => (await infoOf(next.port)).master_link_status === 'up';
  await eventually('the replica has loaded its copy', isUp, COPY_MS_MAX);
  const copyMs = Date.now() - begun;
  await ask(port, 'BGSAVE');
  await moreRounds(load, rounds);
  await ask(port, 'CLIENT PAUSE 60000 WRITE');
  await ask(port, 'DBSIZE');
  await eventually('equal offsets', async () => {
    const [own, its] = await Promise.all([infoOf(port), infoOf(next.port)]);
    return own.master_repl_offset === its.master_repl_offset;
  });
  await ask(next.port, 'REPLICAOF NO ONE');
  await ask(port, 'CLIENT KILL TYPE normal');
  await ended;
  await ask(port, 'CLIENT UNPAUSE');
  assert.equal(next.output.match(/Full resync from/g)?.length, 1, 'full synchronizations');
  assert.equal(/.*CRITICAL.*/.exec(next.output)?.[0], undefined);
  await load.checkLedger(rig.client(next.port));
  for (const db of [0, 3]) await checkSameData(rig, [port], next.port, db);
  return copyMs;
}

/** Imports a Redis Cluster of three primaries. */
export async function fromCluster(rig: Rig, options: DrillOptions): Promise<string> {
  const sources = await rig.redisCluster();
  const [port] = await rig.helios(options.nodes);
  const loads = await Promise.all(
    sources.map(({ client }, at) => Load.prepare(client, options.seed + at, SHARDS[at]!.tag)),
  );
  const ended = loads.map((load, at) => load.run(rig.client(sources[at]!.port)));
  await moreRounds(loads[0]!, options.rounds);
  const importer = rig.importer(sources[1]!.port, port);
  await importer.copied();
  const library = "#!lua name=late\nredis.register_function('late', function() return 7 end)";
  for (const source of sources) {
    await source.client.call('FUNCTION', 'LOAD', library);
    await ask(source.port, 'BGSAVE');
  }
  await moreRounds(loads[0]!, options.rounds);
  const report = await cutOver(importer);
  for (const reason of await Promise.all(ended)) assert.match(reason, /^NOREPLICAS/);
  for (const load of loads) await load.checkLedger(rig.client(port));
  await checkSameData(
    rig,
    sources.map((source) => source.port),
    port,
    0,
  );
  assert.equal(await ask(port, 'FCALL late 0'), '7');
  return `${loads.reduce((sum, load) => sum + load.commands, 0)} commands. ${report}`;
}

/** Returns the importer's summary line. */
export async function cutOver(importer: Importer): Promise<string> {
  const { code, output } = await importer.cutOver();
  assert.equal(code, 0, output);
  return /^Imported.*/m.exec(output)![0];
}

async function moreRounds(load: Load, rounds: number): Promise<void> {
  const goal = load.rounds + rounds;
  await eventually('more traffic', () => load.rounds >= goal, 60_000 + 500 * rounds);
}

/** Compares every key. Retries, because keys with short TTLs are still expiring. */
async function checkSameData(
  rig: Rig,
  from: readonly number[],
  to: number,
  db: number,
): Promise<void> {
  const clients = [to, ...from].map((port) => rig.client(port));
  const compare = async (): Promise<void> => {
    const [copy, ...parts] = await Promise.all(
      clients.map((client) => replicatedContents(client, db)),
    );
    const actual = new Map(copy);
    const expected = new Map(parts.flat());
    for (const key of new Set([...actual.keys(), ...expected.keys()])) {
      assert.equal(`${key}: ${actual.get(key)}`, `${key}: ${expected.get(key)}`);
    }
  };
  await eventually('the same data', compare, SETTLE_MS);
}

type GroupFacts = [name: string, lastId: string, read: number, pending: string[][]];
type StreamFacts = [entries: [string][], added: number, lastId: string, ...unknown[]];

/** Omits HyperLogLog count caches, and the stream statistics that replicas do not receive. */
async function replicatedContents(client: Redis, db: number): Promise<[string, string][]> {
  return Array.from(await databaseContents(client, db), ([key, text]) => {
    const [, head, json] = /^(stream \d+) (.*)$/s.exec(text) ?? [];
    if (json === undefined) return [key, text.replace(/^(string \d+ HYLL.{4}).{8}/s, '$1')];
    const [entries, added, lastId, ...rest] = JSON.parse(json) as StreamFacts;
    const ids = new Set(entries.map(([id]) => id));
    const groups = (rest.at(-1) as GroupFacts[]).map(([name, last, , pending]) => [
      name,
      last,
      pending.filter(([id]) => ids.has(id!)).map(([id, owner]) => [id, owner]),
    ]);
    return [key, JSON.stringify([head, entries, added, lastId, groups])];
  });
}
