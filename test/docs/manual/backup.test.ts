// Takes backups with the commands of docs/operate/backup.md, and restores deleted keys from them.
// `npm run tool -- object-store` does that with real object stores, and tests the schedule too.
// production.test.ts runs the page's runbooks on a production cluster.

import { rmSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { commandsOf } from '../../harness/manual.js';
import { installPackage } from '../../harness/package.js';
import { hasPrograms } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import {
  REAL_OBJECT_STORES,
  type RealObjectStore,
  STORE_VARIABLES,
  startObjectStore,
} from './real-object-stores.js';
import { ERROR_REPLY, Sandbox, sandboxUnavailableReason } from './sandbox.js';

const USES_BUCKET = REAL_OBJECT_STORES.length > 0;
const BACKUP_TARGET = USES_BUCKET ? 's3://bucket/some/backups' : 'backups';
const LOCATIONS: (readonly [string, RealObjectStore | null])[] = USES_BUCKET
  ? REAL_OBJECT_STORES.map((store) => [store.name, store] as const)
  : [['a directory', null] as const];
const skipReason = hasPrograms('redis-cli') ? sandboxUnavailableReason() : 'redis-cli is missing';

let directory: string;
let sandbox: Sandbox;

/** Finds the page's command with this prefix. */
function findCommand(start: string): string {
  const commands = commandsOf('docs/operate/backup.md').map((each) => each.replace(/^bin./, ''));
  const found = commands.find((each) => each.startsWith(start))!;
  return `bin/${found.replace(/(?<=--(?:from|to) )\S+/, BACKUP_TARGET)}`;
}

async function run(line: string): Promise<string> {
  const { status, output } = await sandbox.run(line);
  expect(status, `${line}\n${output}`).toBe(0);
  expect(output, line).not.toMatch(ERROR_REPLY);
  return output;
}

async function startNode(line: string): Promise<void> {
  // Keep the node's log out of the output of later commands.
  await run(line.replace(/&$/, '>>nodes.log 2>&1 &'));
  const [, port] = /-listen=:(\d+)/.exec(line)!;
  await sandbox.until(`redis-cli -p ${port} RAFT.READY`, /^OK$/m);
}

describe.skipIf(skipReason !== null).each(LOCATIONS)('the backup guide with %s', (_, store) => {
  beforeEach(async () => {
    directory = temporaryDirectory();
    sandbox = new Sandbox(installPackage(directory), store === null ? {} : STORE_VARIABLES);
    if (store !== null) await startObjectStore(store, sandbox, directory);
  });
  afterEach(async () => {
    await sandbox.close();
    rmSync(directory, { recursive: true });
  });

  it('restores accidentally deleted keys', async () => {
    await startNode('bin/helios-atlasd -data-dir=data/node1 -listen=:6379 &');
    await run(findCommand('helios-cli backup --to'));
    await run('redis-cli SET user:1 hello && redis-cli SADD friends ann bob');
    const setAt = Date.now();
    await eventually('a second has passed', () => Date.now() > setAt + 1100);
    await run('redis-cli DEL user:1 friends');
    await run(findCommand('helios-cli backup --to'));
    expect((await run(findCommand('helios-cli backup list'))).trim().split('\n')).toHaveLength(3);
    expect(await run(findCommand('helios-cli backup verify'))).toMatch(
      /^(?:.* is intact: .*\n){2}$/,
    );

    const log = await run(findCommand('helios-cli log'));
    const [, set, deleted] = /^(\S+)Z .*: SET user:1 hello\n(\S+)Z .*: DEL user:1 friends\n$/i.exec(
      log,
    )!;
    const before = new Date(Date.parse(`${deleted}Z`) - 1000).toISOString();
    expect(before > set!).toBe(true);
    await run(`AT=${before}`);
    const dryRun = findCommand('helios-cli restore');
    expect(await run(dryRun)).toContain('would restore 1 key');
    await run(dryRun.replace(' --dry-run', ''));
    expect(await run('redis-cli GET user:1')).toBe('hello\n');
    const full = `bin/helios-cli restore --from ${BACKUP_TARGET} --at $AT --data-dir data/restored`;
    expect(await run(full)).toMatch(/^Restored 2 keys /);
  });

  it.runIf(USES_BUCKET)(
    'verifies and restores while retention removes backups',
    async () => {
      const schedule = '-backup-interval=3s -backup-keep=2 -backup-log-interval=50ms';
      const node = 'bin/helios-atlasd -data-dir=data/node1 -listen=:6379';
      await startNode(`${node} -backup-to=${BACKUP_TARGET} ${schedule} &`);
      await run('NODE=$!');
      // The snapshot needs a multipart upload, and several ranges to read.
      await run('head -c 20000000 /dev/urandom >large && redis-cli -x SET large <large');
      await run('redis-cli SAVE');
      await run('redis-cli -r -1 -i 0.02 INCR visits >/dev/null & WRITER=$!');
      const from = `--from ${BACKUP_TARGET}`;
      const removals = async () =>
        (await run('cat nodes.log')).split('Old backup removed').length - 1;
      await sandbox.until('cat nodes.log', /Old backup removed/);
      for (let round = 0; round < 3 || (await removals()) < 5; round++) {
        expect(await run(`bin/helios-cli backup verify ${from}`)).toContain('is intact');
        await run(`bin/helios-cli restore ${from} --data-dir data/round-${round}`);
        expect(await run(`bin/helios-cli log visits ${from}`)).toMatch(/INCR visits/i);
      }

      await run('kill $WRITER; wait $WRITER; redis-cli SET last write');
      const visits = await run('redis-cli GET visits');
      const list = `bin/helios-cli backup list ${from}`;
      await sandbox.until(`bin/helios-cli log last ${from}`, /SET last write/i);
      // Only the heading and two backups: retention has left no file of the others.
      await sandbox.until(`${list} | wc -l`, /^3$/m);
      expect(await run('cat nodes.log')).not.toMatch(/Backup failed|lost files|cannot be restored/);
      await run('kill $NODE; wait $NODE; true');
      await run(`bin/helios-cli restore ${from} --data-dir data/restored`);
      await startNode('bin/helios-atlasd -data-dir=data/restored -listen=:6379 &');
      expect(await run('redis-cli GET visits')).toBe(visits);
      await run('redis-cli GET large | head -c -1 | cmp - large');
    },
    180_000,
  );
});
