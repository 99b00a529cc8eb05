// A standalone source, a cluster of one primary, and a target. They run scenarios in turn.
// The importer runs in this process, because starting it would cost more than a scenario.

import type { Redis } from 'ioredis';
import { expect } from 'vitest';
import { CliSession } from '../../../src/cli/frame/session.js';
import { Part } from '../../../src/cli/import/part.js';
import { runImport } from '../../../src/cli/import/run.js';
import { freePort } from '../../harness/ports.js';
import type { RedisServer } from '../../harness/redis-server.js';
import { ask } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import type { Rig } from '../../tools/migration/rig.js';
import { contentsAt, readDatabase } from './contents.js';
import type { Hazard, Scenario, Step } from './scenario.js';

/** The reasons for a stop that docs/migrate/redis.md gives. */
const STOPS: Record<Hazard, RegExp> = {
  crossing: /which is imported, and .* which is not|has swapped the imported database/,
  'slot flush': /the source cluster was flushed/,
  'unsupported command': /Helios does not have the command '(?:XNACK|ARSET)'|'BITOP' failed/,
};
const PIPELINED_STEPS = 10;
const POLL_MS = 100;
const HOST = '127.0.0.1';
const NO_LOGIN = { username: '', password: '' };
/** A key of another application on the target, beside the imported prefixes. */
const RESIDENT = 'out:string';

export class Lane {
  #standalone!: RedisServer;
  #cluster!: RedisServer;
  #port!: number;
  #slowPort!: number;
  #target!: Redis;
  #dump!: Buffer;
  #lagMs = 0;

  static async start(rig: Rig): Promise<Lane> {
    const lane = new Lane();
    // A small node size makes approximate trimming delete entries.
    const options = ['--stream-node-max-entries', '2'];
    const bus = String(await freePort());
    lane.#cluster = await rig.redis(...options, '--cluster-enabled', 'yes', '--cluster-port', bus);
    await ask(lane.#cluster.port, 'CLUSTER ADDSLOTSRANGE 0 16383');
    lane.#standalone = await rig.redis(...options);
    [lane.#port] = await rig.helios();
    lane.#slowPort = await rig.proxy(lane.#port, async () => lane.#lagMs > 0 && sleep(lane.#lagMs));
    lane.#target = rig.client(lane.#port);
    await lane.#standalone.client.set('sample', 'restored');
    lane.#dump = await lane.#standalone.client.dumpBuffer('sample');
    await eventually('the cluster is up', async () =>
      /cluster_state:ok/.test(await ask(lane.#cluster.port, 'CLUSTER INFO')),
    );
    return lane;
  }

  /** Rejects if the target differs from the source, or the import stops without a valid reason. */
  async run(scenario: Scenario): Promise<'equal' | 'stopped'> {
    const source = scenario.isCluster ? this.#cluster : this.#standalone;
    await this.#reset(source, scenario);
    await this.#send(source, scenario.beforeImport, 0);
    const trigger = { isSet: false, rearm: () => false };
    let hasEnded = false;
    const stop = this.#import(source, scenario, trigger).finally(() => {
      hasEnded = true;
    });
    await this.#send(source, scenario.duringCopy, 15);
    while (!hasEnded && !(await this.#isCopied())) await sleep(POLL_MS);
    this.#lagMs = scenario.lagMs;
    await this.#send(source, scenario.duringReplication, 10);
    this.#lagMs = 0;
    trigger.isSet = true;
    await this.#send(source, scenario.duringCutover, scenario.part === null ? 10 : 500);
    const reason = await stop;
    if (reason === null) {
      await this.#compare(source, scenario);
      return 'equal';
    }
    if (scenario.hazard !== null && STOPS[scenario.hazard].test(reason)) return 'stopped';
    const words = scenario.duringCopy.flatMap(({ commands }) => commands.flat());
    const mayAbortSnapshot = words.some((word) => word.includes('FLUSHALL'));
    if (mayAbortSnapshot && reason.includes('lost the replication link')) return 'stopped';
    throw new Error(`the import stopped: ${reason}`);
  }

  async #isCopied(): Promise<boolean> {
    const status = JSON.parse(String(await this.#target.call('IMPORT', 'STATUS')));
    return (status?.stream ?? 'copy') !== 'copy';
  }

  async #reset({ port }: RedisServer, { part, expiresActively }: Scenario): Promise<void> {
    await ask(port, 'CONFIG SET min-replicas-to-write 0');
    await ask(port, 'FLUSHALL');
    await ask(port, `DEBUG SET-ACTIVE-EXPIRE ${Number(expiresActively)}`);
    await ask(this.#port, 'IMPORT CANCEL');
    await this.#target.flushall();
    if (!part?.prefixes.length) return;
    await this.#target.select(part.targetDb);
    await this.#target.set(RESIDENT, 'resident');
  }

  async #send({ client }: RedisServer, steps: readonly Step[], pauseMs: number): Promise<void> {
    const fill = (word: string): string | Buffer =>
      word === '$dump'
        ? this.#dump
        : word.replaceAll(/\$now\+(\d+)/g, (_, ms) => String(Date.now() + Number(ms)));
    for (let at = 0; at < steps.length; at += PIPELINED_STEPS) {
      const all = steps
        .slice(at, at + PIPELINED_STEPS)
        .flatMap(({ db, commands }) => [['SELECT', String(db)], ...commands]);
      // Many commands fail, for example on a key of another type.
      await client.pipeline(all.map((words) => ['call', ...words.map(fill)])).exec();
      if (pauseMs > 0) await sleep(pauseMs);
    }
  }

  /** Resolves with the reason for which the import has failed, or with null. */
  async #import(
    { port }: RedisServer,
    { part, lagMs }: Scenario,
    trigger: Parameters<typeof runImport>[2],
  ): Promise<string | null> {
    const ignore = (): void => {};
    const terminal = { out: ignore, error: ignore, write: ignore, clear: ignore };
    const hosts = [{ host: HOST, port: lagMs > 0 ? this.#slowPort : this.#port }];
    const at = { ...NO_LOGIN, hosts, tls: false, db: 0 };
    const session = new CliSession({ ...terminal, isScreen: false, env: {} }, true, at, () => ({}));
    const prefixes = part?.prefixes.map((prefix) => Buffer.from(prefix).toString('latin1')) ?? [];
    const request = {
      from: { host: HOST, port },
      sentinels: null,
      name: 'source',
      access: { ...NO_LOGIN, tls: null },
      part: part && new Part(part.sourceDb, part.targetDb, prefixes),
      fencedUsers: [],
      usesScan: false,
      copiesUsers: false,
    };
    try {
      const { hasLateWrite, notes } = await runImport(session, request, trigger);
      return hasLateWrite ? notes.join(' ') : null;
    } catch (error) {
      return String(error);
    } finally {
      session.close();
    }
  }

  async #compare({ client }: RedisServer, { part, isCluster }: Scenario): Promise<void> {
    const whole = (isCluster ? [0] : [0, 1, 2]).map((db) => ({ sourceDb: db, targetDb: db }));
    const prefixes = part?.prefixes.length ? part.prefixes : [''];
    for (const { sourceDb, targetDb } of part === null ? whole : [part]) {
      const there = await readDatabase(client, sourceDb);
      const here = await readDatabase(this.#target, targetDb);
      const now = Date.now() + 1;
      const imported = there.filter(({ key }) => prefixes.some((each) => key.startsWith(each)));
      const expected = contentsAt(now, imported);
      if (part?.prefixes.length)
        expected[RESIDENT] = { type: 'string', expiresAt: -1, value: 'resident' };
      const actual = contentsAt(now, here);
      for (const key of Object.keys({ ...expected, ...actual })) {
        const [want, have] = [expected, actual].map((side) => JSON.stringify(side[key]));
        expect(have === want, `${key} is ${want} on the source, and ${have} here`).toBe(true);
      }
    }
  }
}
