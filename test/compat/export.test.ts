// `helios-cli export` to a real server, and what keeps an import or an export from being repeated.

import { Queue, Worker } from 'bullmq';
import { Cluster, type Redis } from 'ioredis';
import { afterEach, describe, expect, it } from 'vitest';
import { Cluster as HeliosCluster } from '../harness/cluster.js';
import { databaseContents } from '../harness/database-contents.js';
import { HAS_FIELD_TIMES, HAS_REDIS, IS_VALKEY, isRedisAtLeast } from '../harness/redis-server.js';
import { ask } from '../harness/resp-client.js';
import { FUZZ_SEED } from '../harness/scale.js';
import { appendNumber, auditNumbers, writeSteadily } from '../harness/steady-writer.js';
import { eventually } from '../harness/waiting.js';
import { Load } from '../tools/migration/load.js';
import { Rig } from '../tools/migration/rig.js';

const rig = new Rig();

/** Runs `helios-cli`, checks its exit status, and returns its output. */
async function cli(port: number, line: string, status = 0): Promise<string> {
  const { code, output } = await rig.cli(port, ...line.split(' ')).exited;
  expect(code, output).toBe(status);
  return output;
}

async function bothSides(...redisOptions: string[]) {
  const [[port], redis] = await Promise.all([rig.helios(), rig.redis(...redisOptions)]);
  const url = `redis://127.0.0.1:${redis.port}`;
  return { port, helios: rig.client(port), redis, url };
}

/** A proxy that runs `action` before it forwards the first write of a real key. */
function beforeCopy(port: number, key: string, action: () => Promise<unknown>): Promise<number> {
  let isDone = false;
  return rig.proxy(port, async (chunk) => {
    if (isDone || !chunk.includes('ABSTTL') || !chunk.includes(key)) return;
    isDone = true;
    await action();
  });
}

function fill(client: Redis, prefix: string, count: number): Promise<unknown> {
  return client.mset(Array.from({ length: count }, (_, i) => [`${prefix}${i}`, `${i}`]).flat());
}

describe.skipIf(!HAS_REDIS)('helios-cli export', () => {
  afterEach(() => rig.close());

  it('moves BullMQ in, and out again from two shards, while other applications write', async () => {
    const { port, redis, url } = await bothSides();
    const [second] = await rig.helios();
    const done: string[] = [];
    const added: string[] = [];
    // The two hash tags belong to different shards.
    const names = ['{a}', '{b}'];
    const work = async (connection: Redis | Cluster, runs: number): Promise<void> => {
      for (const name of names) {
        const queue = new Queue(name, { connection });
        for (let i = 0; i < 20; i++) {
          const id = `${name}-${added.length}`;
          await queue.add(id, {}, i % 2 === 0 ? {} : { priority: i });
          added.push(id);
        }
        const worker = new Worker(name, null, { connection });
        for (let i = 0; i < runs; i++) {
          const job = await worker.getNextJob('token', { block: false });
          await job.moveToCompleted('', 'token', false);
          done.push(job.name);
        }
        await Promise.all([worker.close(), queue.close()]);
      }
    };
    const options = { maxRetriesPerRequest: null };
    const old = redis.client.duplicate(options);
    rig.defer(() => old.disconnect());
    const stayer = rig.client(redis.port);
    const stopStayer = writeSteadily(20, (number) => appendNumber(stayer, 'stays', number));
    await work(old, 5);
    await cli(port, `import --from ${url}/0 --prefix bull: --writers-stopped`);
    await cli(port, `shards add 127.0.0.1:${second}`);
    await cli(port, 'shards rebalance');
    const sharded = new Cluster([{ host: '127.0.0.1', port }], { redisOptions: options });
    rig.defer(() => sharded.disconnect());
    const stopResident = writeSteadily(20, (n) => sharded.rpush(`${names[n % 2]}resident`, n));
    await work(sharded, 10);
    for (const at of [port, second]) expect(await ask(at, 'KEYS bull:*')).toContain(':meta');

    const command = `export --to ${url} --prefix bull:`;
    expect(await cli(second, command, 1)).toMatch(/has \d+ keys, such as "bull:.*--replace/);
    await cli(second, `${command} --replace`);
    for (const name of names) {
      await expect(sharded.incr(`bull:${name}:id`)).rejects.toThrow(/^READONLY/);
    }
    expect(await ask(port, `GROUPS MOVE 0 127.0.0.1:${second}`)).toMatch(/has exported keys/);
    await work(old, 45);
    expect(done.toSorted()).toEqual(added.toSorted());
    expect(await cli(port, 'export --delete')).toMatch(/^Deleted/);

    const stayed = await stopStayer();
    const resident = await stopResident();
    expect([stayed.failed, resident.failed]).toEqual([{}, {}]);
    expect(await auditNumbers(stayer, 'stays', stayed.sent)).toEqual({ lost: 0, repeated: 0 });
    const lengths = await Promise.all(names.map((name) => sharded.llen(`${name}resident`)));
    expect(lengths[0]! + lengths[1]!).toBe(resident.sent);
    for (const at of [port, second]) expect(await ask(at, 'DBSIZE')).toBe('1');
  }, 240_000);

  it('equals its source after random commands that run until the part is read-only', async () => {
    const { port, helios, redis, url } = await bothSides();
    const load = await Load.prepare(helios, FUZZ_SEED % 1_000);
    const ended = load.run(rig.client(port));
    const large = 'x'.repeat(300_000);
    await helios.set('large', large, 'EX', 9_000);
    await helios.rpush('large-list', large, 'a', large);
    await helios.xadd('large-stream', '*', 'f', large);
    await helios.xgroup('CREATE', 'large-stream', 'group', '0');
    await helios.xreadgroup('GROUP', 'group', 'reader', 'STREAMS', 'large-stream', '>');
    if (HAS_FIELD_TIMES) await helios.call('HSETEX', 'timed', 'EX', 9_000, 'FIELDS', 1, 'f', 1);
    await helios.set(Buffer.from([0xff, 0]), Buffer.from([0xfe]));
    await eventually('some traffic', () => load.rounds > 20);
    await cli(port, `export --to ${url}/2 --from-db 0`);
    expect(await ended).toMatch(/^READONLY/);
    const copy = rig.client(redis.port);
    await expect
      .poll(
        async () => {
          const here = await databaseContents(helios, 0);
          const there = await databaseContents(copy, 2);
          return [...new Set([...here.keys(), ...there.keys()])].filter(
            (key) => here.get(key) !== there.get(key),
          );
        },
        { timeout: 30_000 },
      )
      .toEqual([]);
    await load.checkLedger(copy);
    expect(await ask(redis.port, 'FUNCTION LIST')).toContain('library_name');
    expect(await ask(redis.port, 'DBSIZE')).toBe('0');
  });

  it('lists the obstacles with --check, and changes nothing', async () => {
    const { port, helios, redis, url } = await bothSides('--maxmemory', '3mb');
    await helios.set('app:large', 'x'.repeat(4_000_000));
    await helios.call('HSETEX', 'app:session', 'EX', 9_000, 'FIELDS', 1, 'f', 1);
    await helios.call('XADD', 'app:events', 'IDMP', 'producer', 'one', '*', 'f', 1);
    await helios.copy('app:session', 'app:elsewhere', 'DB', 5);
    await redis.client.set('app:stale', 1);
    await ask(redis.port, 'CONFIG SET min-replicas-to-write 1000000000');
    const output = await cli(port, `export --to ${url} --prefix app: --prefix typo* --check`, 1);
    expect(output).toMatch(/problem: database 5 has the key "app:elsewhere"/);
    expect(output).toMatch(/problem: an import has fenced the server.*min-replicas-to-write 0/);
    expect(output).toMatch(/problem: .* has 1 key, such as "app:stale"/);
    const hasIdempotency = !IS_VALKEY && isRedisAtLeast('8.6');
    expect(/cannot hold idempotent IDs.*"app:events"/.test(output)).toBe(!hasIdempotency);
    expect(output).toMatch(/problem: there are 3 keys .* raise maxmemory/);
    expect(output).toMatch(/warning: no key begins with "typo\*"/);
    expect(/cannot hold hash fields.*"app:session"/.test(output)).toBe(!HAS_FIELD_TIMES);
    expect(await redis.client.keys('*')).toEqual(['app:stale']);
    expect(await helios.del('app:large')).toBe(1);
  });

  it('repeats neither a finished import nor a finished export unless told to', async () => {
    const { port, helios, redis, url } = await bothSides();
    await ask(redis.port, 'ACL SETUSER app on >secret ~* +@all');
    await redis.client.rpush('app:jobs', 'one', 'two');
    await redis.client.set('blog:page', 1);
    const moveIn = `import --from ${url}/0 --prefix app: --scan`;
    const moveOut = `export --to ${url} --prefix app: --replace`;
    await cli(port, `import --from ${url}/0 --prefix app: --fence-user app --cut-over`);
    await helios.del('app:jobs');
    expect(await cli(port, moveIn, 1)).toMatch(/an import of these keys from .* add --again/);
    expect(await cli(port, moveOut, 1)).toMatch(/the part has no keys/);
    await cli(port, `import --from ${url}/0 --prefix blog: --scan`);
    await cli(port, `${moveIn} --again`);

    await helios.lpop('app:jobs');
    expect(await cli(port, moveOut)).toMatch(/an import has fenced app.*ACL SETUSER app/);
    expect(await cli(port, 'status')).toMatch(/"app:" in database 0 are read-only: they were/);
    await cli(port, 'export --release');
    await helios.rpush('app:jobs', 'three');
    await cli(port, moveOut);
    expect(await redis.client.lpop('app:jobs')).toBe('two');
    await cli(port, 'export --delete --prefix app:');
    await helios.set('app:stray', 1);
    expect(await cli(port, moveOut, 1)).toMatch(/an export of these keys to .* add --again/);
    await helios.del('app:stray');
    await cli(port, moveIn);
    expect(await helios.lrange('app:jobs', 0, -1)).toEqual(['three']);
  }, 60_000);

  it('remembers an import under any address, and after an export to another server', async () => {
    const { port, helios, redis, url } = await bothSides();
    const third = `redis://127.0.0.1:${(await rig.redis()).port}/0`;
    await redis.client.rpush('app:jobs', 'one');
    await cli(port, `import --from ${url}/0 --prefix app: --scan`);
    await cli(port, `export --to ${third} --prefix app:`);
    await cli(port, 'export --delete');
    expect(await cli(port, `import --from ${url}/0 --prefix app: --scan`, 1)).toMatch(/--again/);
    await cli(port, `import --from ${third} --prefix app: --scan`);
    await helios.del('app:jobs');
    const alias = third.replace('127.0.0.1', 'localhost');
    expect(await cli(port, `import --from ${alias} --prefix app:j --scan`, 1)).toMatch(/--again/);
  }, 60_000);

  it("stops before the target evicts another application's keys", async () => {
    const { port, helios, redis, url } = await bothSides('--maxmemory-policy', 'allkeys-lru');
    await redis.client.select(1);
    await fill(redis.client, 'other:', 1_000);
    // One long member makes Redis keep the whole set in a hash table.
    const members = ['x'.repeat(70), ...Array.from({ length: 100 }, (_, i) => `m${i}`)];
    await helios
      .pipeline(Array.from({ length: 1_000 }, (_, i) => ['sadd', `app:${i}`, members]))
      .exec();
    await helios.set('helios:mail:x', 1);
    const used = Number(/used_memory:(\d+)/.exec(await redis.client.info('memory'))![1]);
    await ask(redis.port, `CONFIG SET maxmemory ${used + 4_200_000}`);
    const output = await cli(port, `export --to ${url}/0`, 1);
    expect(await redis.client.info('stats')).toContain('evicted_keys:0');
    expect(output).toMatch(/warning: there are 1,001 keys .* is out of memory/s);
    expect(output).toMatch(/warning: Helios's mail nodes .* "helios:mail:x"/);
  });

  it('leaves the keys whole when it is killed, and doctor tells the way back', async () => {
    const { port, helios, redis } = await bothSides();
    await fill(helios, 'a,{b}:', 10);
    const killed = Promise.withResolvers<unknown>();
    const proxy = await beforeCopy(redis.port, 'a,', async () =>
      killed.resolve(run.interrupt('SIGKILL')),
    );
    const run = rig.cli(port, 'export', '--to', `127.0.0.1:${proxy}`, '--prefix', 'a,{b}:');
    await killed.promise;
    const release = "helios-cli export --release --from-db 0 --prefix 'a,{b}:'";
    expect((await run.exited).output).toContain(release);
    await ask(port, 'IMPORT PART id old:6379/3 1');
    const doctor = await cli(port, 'doctor');
    expect(doctor.replaceAll(/\s+/g, ' ')).toContain(release);
    expect(doctor).toMatch(/database 1 are read-only: an import from old:6379\/3.*--cancel/s);
    await cli(port, 'import --cancel');
    expect(await cli(port, 'export --delete', 1)).toMatch(/Helios may have the only copy/);
    await cli(port, 'export --release --from-db 0 --prefix a,{b}:');
    expect([await helios.dbsize(), await helios.incr('a,{b}:9')]).toEqual([10, 10]);
    expect(await cli(port, 'status')).not.toContain('read-only');
  });

  it.each([
    ['SET app:0 other', /the key "app:0" differs/],
    ['EXPIRE app:0 9000', /the key "app:0" differs/],
    ['SET app:new 1', /has 301 keys in the part, but 300 were copied/],
  ])('fails if a client of the server sends %s', async (line, message) => {
    const { port, helios, redis } = await bothSides();
    await fill(helios, 'app:', 300);
    const proxy = await beforeCopy(redis.port, 'app:299', () => ask(redis.port, line));
    expect(await cli(port, `export --to 127.0.0.1:${proxy} --prefix app:`, 1)).toMatch(message);
    await cli(port, 'export --delete', 1);
  });

  it('continues after the loss of the leader, to a primary that a Sentinel names', async () => {
    const cluster = await HeliosCluster.start(3);
    rig.defer(() => cluster.stop());
    const [leader, redis] = await Promise.all([cluster.leader(), rig.redis()]);
    await fill(rig.client(leader.port), 'app:', 1_000);
    const sentinel = await rig.sentinel(await beforeCopy(redis.port, 'app:', () => leader.kill()));
    const hosts = [leader, ...cluster.others(leader)].map(({ port }) => `127.0.0.1:${port}`);
    const to = `127.0.0.1:${sentinel}/0 --sentinel-master main`;
    const output = await cli(leader.port, `--host ${hosts.join()} export --to ${to}`);
    expect(output).toContain('Exported 1000 keys to main/0');
    expect([leader.running, await redis.client.dbsize()]).toEqual([false, 1_000]);
  }, 60_000);
});
