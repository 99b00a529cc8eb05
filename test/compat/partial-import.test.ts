// `helios-cli import` of one database or of key prefixes, and `import --check`.

import type { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import {
  HAS_FIELD_TIMES,
  HAS_REDIS,
  HAS_REDIS_7_2,
  IS_VALKEY,
  isRedisAtLeast,
} from '../harness/redis-server.js';
import { ask, infoAt } from '../harness/resp-client.js';
import { eventually, sleep } from '../harness/waiting.js';
import { importStatus, type Outcome, Rig } from '../tools/migration/rig.js';

const shared = new Rig();
const rig = new Rig();
let port: number;
/** Half of the time for which the cutover watches the source. */
const QUIET_HALF_MS = 1000;

/** Appends consecutive numbers to a list, and remembers which were acknowledged. */
class Application {
  acknowledged = 0;
  readonly errors: string[] = [];
  #client: Redis;
  readonly #key: string;
  #running: Promise<void> | null = null;

  constructor(client: Redis, key: string) {
    this.#client = client;
    this.#key = key;
    rig.defer(() => this.stop());
    this.start(client);
  }

  start(client: Redis): void {
    this.#client = client;
    this.#running = sleep(1).then(() => this.#run());
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = null;
    await running;
  }

  /** Lets it write a little more, and compares its list with the acknowledgements. */
  async expectNothingLost(): Promise<void> {
    const before = this.acknowledged;
    await eventually('further writes', () => this.acknowledged > before + 2);
    await this.stop();
    const expected = Array.from({ length: this.acknowledged }, (_, i) => String(i));
    expect(await this.#client.lrange(this.#key, 0, -1)).toEqual(expected);
  }

  async #run(): Promise<void> {
    while (this.#running !== null) {
      await this.#client.rpush(this.#key, this.acknowledged).then(
        () => this.acknowledged++,
        (error: Error) => this.errors.push(error.message),
      );
      await sleep(10);
    }
  }
}

async function clientOf(at: number, db: number, user?: string): Promise<Redis> {
  const client = rig.client(at);
  if (user !== undefined) await client.auth(user, 'secret');
  await client.select(db);
  return client;
}

function url(at: number, db: number): string {
  return `redis://127.0.0.1:${at}/${db}`;
}

function library(name: string, result: number): string {
  return `#!lua name=${name}\nredis.register_function('${name}', function() return ${result} end)`;
}

async function expectExit(exited: Promise<Outcome>, code: number, message: RegExp): Promise<void> {
  const outcome = await exited;
  expect(outcome.output).toMatch(message);
  expect(outcome.code, outcome.output).toBe(code);
}

describe.skipIf(!HAS_REDIS)('the import of a part', () => {
  beforeAll(async () => {
    [port] = await shared.helios();
  });
  afterEach(async () => {
    await rig.close();
    for (const line of ['IMPORT CANCEL', 'FLUSHALL', 'FUNCTION FLUSH']) await ask(port, line);
  });
  afterAll(() => shared.close());

  it('moves two applications from database 0 of two servers while all applications write', async () => {
    const [first, second] = await Promise.all([rig.redis(), rig.redis()]);
    await ask(first.port, 'ACL SETUSER shop on >secret ~shop:* +@all (~audit +rpush)');
    await first.client.call('FUNCTION', 'LOAD', library('total', 1));
    const resident = new Application(rig.client(port), 'resident');
    const cache = new Application(rig.client(first.port), 'cache');
    const shop = new Application(await clientOf(first.port, 0, 'shop'), 'shop:orders');
    const blog = new Application(rig.client(second.port), 'resident');

    // The importer stops the shop's writes itself.
    const flags = ['--prefix', 'shop:', '--fence-user', 'shop', '--users'];
    const shopImport = rig.importer(url(first.port, 0), port, ...flags);
    await shopImport.copied();
    await expectExit(shopImport.cutOver(), 0, /write again after: ACL SETUSER.*Imported 1 keys/s);
    await shop.stop();
    expect(shop.errors.at(-1)).toMatch(/^NOPERM/);
    shop.errors.length = 0;
    shop.start(await clientOf(port, 0, 'shop'));

    // The blog has no user, so the importer waits until its operator has really stopped it.
    const blogImport = rig.importer(url(second.port, 0), port, '--to-db', '1');
    await blogImport.copied();
    void blogImport.cutOver();
    await blogImport.printed(/cutover cancelled: .* RPUSH "resident"/);
    await blog.stop();
    // Keys that expire during the cutover are not writes.
    for (let i = 1; i <= 20; i++) await second.client.set(`session:${i}`, 1, 'PX', 200 * i);
    await expectExit(blogImport.cutOver(), 0, /Imported/);
    blog.start(await clientOf(port, 1));

    for (const application of [resident, cache, shop, blog]) {
      await application.expectNothingLost();
      expect(application.errors).toEqual([]);
    }
    expect(await ask(port, 'EXISTS cache')).toBe('0');
    expect(await ask(port, 'FCALL total 0')).toBe('1');
  });

  it('deletes only imported keys on a flush of the source, a retry and a cancel', async () => {
    const source = await rig.redis();
    const keys = async (): Promise<string> => (await rig.client(port).keys('*')).sort().join();
    const start = () => rig.importer(url(source.port, 0), port, '--prefix', 'jö[b]:');
    await ask(port, 'SET own 1');
    await source.client.mset('jö[b]:1', 1, 'own', 2);
    const importer = start();
    await importer.copied();
    await source.client.multi().flushdb().set('jö[b]:2', 1).exec();
    await eventually('the flush arrives', async () => (await keys()) === 'jö[b]:2,own');
    await source.client.rename('jö[b]:2', 'other');
    await expectExit(importer.exited, 1, /RENAME .* "jö\[b]:2" .* "other"/);
    const wider = await rig.importer(url(source.port, 0), port, '--prefix', 'j').exited;
    expect(wider.output).toMatch(/with --to-db 0 --prefix "jö\[b]:" is under way/);
    expect(wider.output).not.toMatch(/the target has the key/);
    await source.client.set('jö[b]:3', 1);
    const retry = start();
    await eventually('the new copy', async () => (await keys()) === 'jö[b]:3,own');
    await retry.interrupt();
    await expectExit(rig.importer(source.port, port, '--cancel').exited, 0, /cancelled/);
    expect([await keys(), await ask(port, 'GET own')]).toEqual(['own', '1']);
    await expectExit(rig.importer(source.port, port, '--cancel').exited, 1, /no import is under/);
  });

  it('gives a fenced user its rules back if another client writes to the part', async () => {
    const source = await rig.redis();
    await ask(source.port, 'ACL SETUSER shop on >secret ~shop:* +@all -del (~audit +rpush)');
    const users = await ask(source.port, 'ACL LIST');
    const cron = new Application(await clientOf(source.port, 3), 'report');
    await expectExit(
      rig.importer(url(source.port, 3), port, '--cut-over').exited,
      2,
      /--fence-user/,
    );
    const importer = rig.importer(url(source.port, 3), port, '--cut-over', '--fence-user', 'shop');
    await expectExit(importer.exited, 1, /cutover cancelled: .* RPUSH "report"/);
    expect(await ask(source.port, 'ACL LIST')).toBe(users);
    expect(await importStatus(port)).not.toBeNull();
    expect(cron.errors).toEqual([]);
  });

  it.skipIf(!HAS_REDIS_7_2)(
    "tells the fence of an earlier cutover from the user's own rules",
    async () => {
      const source = await rig.redis();
      await ask(source.port, 'ACL SETUSER twice on >secret ~a* ~b* +@all -del (~audit +rpush)');
      const users = await ask(source.port, 'ACL LIST');
      const start = (prefix: string, ...flags: string[]) =>
        rig.importer(source.port, port, '--prefix', prefix, '--fence-user', 'twice', ...flags);
      await expectExit(start('a', '--cut-over').exited, 0, /Imported/);
      const fenced = await ask(source.port, 'ACL LIST');

      // A failed cutover must not let the user write to the part that has moved.
      const cron = new Application(rig.client(source.port), 'b');
      await expectExit(start('b', '--cut-over').exited, 1, /earlier cutover.*cutover cancelled/s);
      expect(await ask(source.port, 'ACL LIST')).toBe(fenced);
      await cron.stop();

      const { output } = await start('b', '--cut-over', '--users').exited;
      const moved = await clientOf(port, 0, 'twice');
      expect([await moved.set('b', 1), await moved.rpush('audit', 1)]).toEqual(['OK', 1]);
      await ask(source.port, /Cutting over.* after: (.*)/.exec(output)![1]!);
      expect(await ask(source.port, 'ACL LIST')).toBe(users);
    },
  );

  it('refuses a pattern as a prefix, but not a prefix that is unused or contains *', async () => {
    const source = await rig.redis();
    await source.client.mset('job:1', 1, 'session:1', 1, 'star*1', 1);
    const check = (...prefixes: string[]) =>
      rig.importer(source.port, port, '--check', ...prefixes.flatMap((text) => ['--prefix', text]))
        .exited;
    await expectExit(check('job:', 'session:*'), 1, /problem: no key begins with "session:\*"/);
    await expectExit(check('star*', 'lock:'), 0, /warning: no key begins with "lock:"/);
  });

  it('refuses a prefix that other databases have too, unless the URL names one', async () => {
    const source = await rig.redis();
    await source.client.mset('job:1', 1, 'page:1', 1);
    await (await clientOf(source.port, 3)).set('job:2', 1);
    const check = (from: number | string, prefix: string) =>
      rig.importer(from, port, '--check', '--prefix', prefix).exited;
    await expectExit(check(source.port, 'job:'), 1, /problem: .* database 3 has the key "job:2"/);
    await expectExit(check(url(source.port, 0), 'job:'), 0, /can begin/);
    await expectExit(check(source.port, 'page:'), 0, /can begin/);
    await ask(source.port, 'ACL SETUSER default -scan');
    await expectExit(check(source.port, 'page:'), 0, /warning: .*scan.* Name the database/);
  });

  it("warns of a fenced user's other keys, and of a cache that would not be evicted", async () => {
    const source = await rig.redis('--maxmemory-policy', 'allkeys-lru');
    await source.client.mset('jöb:1', 1, 'page:1', 1);
    await source.client.call('ACL', 'SETUSER', 'app', '~jöb:*', '~page:1', '(%W~lock:* +set)');
    await ask(port, 'CONFIG SET cache-prefixes page:');
    rig.defer(() => rig.client(port).config('SET', 'cache-prefixes', ''));
    const check = async (...prefixes: string[]): Promise<string> => {
      const flags = ['--fence-user', 'app', ...prefixes.flatMap((text) => ['--prefix', text])];
      return (await rig.importer(source.port, port, '--check', ...flags).exited).output;
    };
    const narrow = await check('jöb:');
    expect(narrow).toMatch(
      /warning: .* user app name keys outside the part \("page:1", "lock:\*"\)/,
    );
    expect(narrow).toMatch(/warning: .*allkeys-lru.* none would be evicted/);
    expect(await check('jöb:', 'page:', 'lock:')).not.toMatch(/outside the part|none would be/);
    await ask(source.port, 'CONFIG SET maxmemory-policy noeviction');
    await ask(source.port, 'ACL SETUSER app allkeys clearselectors');
    expect(await check('jöb:')).not.toMatch(/outside the part|none would be/);
  });

  it('does not begin if nobody can press Enter, but accepts an Enter from a pipe', async () => {
    const source = await rig.redis();
    const start = (input: string, ...flags: string[]): Promise<Outcome> =>
      rig.importer(source.port, port, ...flags).endInput(input);
    await expectExit(start(''), 1, /standard input is closed/);
    expect(await importStatus(port)).toBeNull();
    await expectExit(start('\n'), 0, /Imported/);
    await expectExit(
      rig.importer((await rig.redis()).port, port, '--cut-over').endInput(''),
      0,
      /Imported/,
    );
  });

  it.skipIf(!HAS_FIELD_TIMES)('takes the deletion of a live field for a write', async () => {
    const source = await rig.redis();
    await source.client.hset('session', 'a', 1, 'b', 2, 'c', 3);
    await ask(source.port, 'HEXPIRE session 1000 FIELDS 2 a b');
    await ask(source.port, 'ACL SETUSER app on');
    const importer = rig.importer(url(source.port, 0), port, '--fence-user', 'app');
    await importer.copied();
    for (const write of ['HDEL session a', 'DEL session']) {
      void importer.cutOver();
      await eventually('the fence', async () =>
        /import-fence/.test(await ask(source.port, 'ACL LIST')),
      );
      await sleep(QUIET_HALF_MS);
      await ask(source.port, write);
      await importer.printed(new RegExp(`cancelled: .* executed ${write.split(' ')[0]} "session"`));
    }
  });

  it('warns that the default user may belong to other applications', async () => {
    const source = await rig.redis();
    const importer = rig.importer(url(source.port, 3), port, '--check', '--fence-user', 'default');
    await expectExit(importer.exited, 0, /warning: --fence-user default stops/);
  });

  it.skipIf(!IS_VALKEY || !isRedisAtLeast('9.1'))(
    'needs only the database of the part on the source',
    async () => {
      const source = await rig.redis();
      await ask(source.port, 'ACL SETUSER tenant on >secret ~* +@all db=3');
      await (await clientOf(source.port, 3)).set('job', 1);
      const from = `redis://tenant:secret@127.0.0.1:${source.port}/3`;
      const flags = ['--to-db', '1', '--fence-user', 'tenant', '--users', '--cut-over'];
      await expectExit(rig.importer(from, port, ...flags).exited, 0, /Imported 1 keys/);
      const moved = await clientOf(port, 1, 'tenant');
      expect(await moved.incr('job')).toBe(2);
      await expect(moved.select(3)).rejects.toThrow(/NOPERM/);
    },
  );

  it('reports a write that reaches the source while the target opens', async () => {
    const source = await rig.redis();
    const to = await rig.proxy(port, async (chunk) => {
      if (chunk.includes('\nEND\r') && (await importStatus(port)))
        await ask(source.port, 'SET late 1');
    });
    const importer = rig.importer(url(source.port, 0), to, '--writers-stopped');
    await expectExit(importer.exited, 1, /SET "late" during the cutover/);
  });

  it('compares the keys after --scan, since other applications write', async () => {
    const source = await rig.redis('--databases', '32');
    const client = await clientOf(source.port, 20);
    await client.mset('job:1', 1, 'job:2', 2);
    new Application(await clientOf(source.port, 20), 'cache');
    const flags = ['--scan', '--prefix', 'job:', '--to-db', '2'];
    const to = await rig.proxy(
      port,
      async (chunk) => chunk.includes('\nFOLLOW\r') && client.del('job:2'),
    );
    await expectExit(
      rig.importer(url(source.port, 20), to, ...flags).exited,
      1,
      /writes .*"job:2"/,
    );
    await expectExit(
      rig.importer(url(source.port, 20), port, ...flags).exited,
      0,
      /Imported 1 keys/,
    );
    expect(await (await clientOf(port, 2)).keys('*')).toEqual(['job:1']);
  });

  it('lists everything with --check, and an import stops at the same problems', async () => {
    const source = await rig.redis('--notify-keyspace-events', 'Ex');
    await source.client.mset('job:1', 1, 'job:2', 2, 'page', 3);
    await source.client.call('FUNCTION', 'LOAD', library('total', 1));
    await source.client.call('SCRIPT', 'DEBUG', 'NO');
    await ask(source.port, 'ACL SETUSER worker on >secret ~* +@all');
    await clientOf(source.port, 0, 'worker');
    await ask(source.port, 'ACL SETUSER default -dump');
    await rig.client(port).call('FUNCTION', 'LOAD', library('total', 2));
    await ask(port, 'ACL SETUSER worker on >other');
    await ask(port, 'SET job:2 own');
    const flags = ['--prefix', 'job:', '--users'];
    const problems = [
      /the target has the key "job:2"/,
      /refuses DUMP.* needs ~\* \+dump/,
      /library "total" would overwrite/,
      /user worker is connected to the source, but its password does not work/,
    ];
    const refused = await rig.importer(source.port, port, ...flags).exited;
    expect((await infoAt(source.port, 'stats')).sync_full).toBe('0');
    const checked = await rig.importer(source.port, port, '--check', ...flags).exited;
    for (const { code, output } of [refused, checked]) {
      for (const problem of problems) expect(output).toMatch(problem);
      expect(output).toMatch(/warning: .* SCRIPT DEBUG, which Helios lacks/);
      expect(output).toMatch(/warning: notify-keyspace-events is "xE" on the source/);
      expect(code).toBe(1);
    }
    expect(checked.output).toMatch(/note: there are 2 keys to import; the data needs/);
    expect(checked.output.match(/which Helios lacks/g)).toHaveLength(1);

    await ask(source.port, 'ACL SETUSER default +dump');
    await ask(port, 'ACL SETUSER worker >secret');
    await rig.client(port).call('FUNCTION', 'LOAD', 'REPLACE', library('total', 1));
    const fitting = rig.importer(source.port, port, '--check', '--to-db', '1', ...flags);
    await expectExit(fitting.exited, 0, /The import can begin/);
    expect(await importStatus(port)).toBeNull();
    expect(await ask(port, 'INFO keyspace')).not.toContain('db1');
  });
});
