// Encrypted backups, through helios-cli and real nodes, and compared with the `age` program.

import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ObjectStore } from '../../harness/object-store.js';
import { atlasd, hasPrograms, run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli } from './run-cli.js';

interface KeyPair {
  readonly file: string;
  readonly recipient: string;
}

interface ListedBackup {
  readonly backup: string;
  readonly begins: string;
  readonly ends: string;
  readonly recipients: readonly string[];
}

const SECRET = 'a-confidential-value';
const directory = temporaryDirectory();
let paths = 0;
let first: KeyPair;
let second: KeyPair;
let unrelated: KeyPair;
let node: Daemon;
/** A backup with `early` in its snapshot and `late` in its log, for `first` and `second`. */
let backup: string;

const newPath = (): string => join(directory, `path-${++paths}`);

async function keygen(): Promise<KeyPair> {
  const file = newPath();
  return { file, recipient: (await cli(['backup', 'keygen', file])).out };
}

async function list(from: string): Promise<ListedBackup[]> {
  return JSON.parse((await cli(['--json', 'backup', 'list', '--from', from])).out || '[]');
}

function restore(from: string, ...flags: string[]) {
  return cli(['restore', '--from', from, '--data-dir', newPath(), ...flags]);
}

async function copyOfBackup(): Promise<string> {
  const copy = newPath();
  await run('cp', ['-r', backup, copy]);
  return copy;
}

beforeAll(async () => {
  [first, second, unrelated] = [await keygen(), await keygen(), await keygen()];
  node = await startAlone(newPath(), [
    `-backup-recipients=${first.recipient}`,
    `-backup-recipients=${second.recipient}`,
  ]);
  await ask(node.port, `SET early ${SECRET}`);
  // Several chunks of the cipher and of the thread's buffers.
  await at(node, 'set', 'large', randomBytes(600_000).toString('base64'));
  await ask(node.port, 'SAVE');
  await ask(node.port, `SET late ${SECRET}`);
  backup = JSON.parse((await at(node, '--json', 'backup', '--to', newPath())).out).backup;
});
afterAll(async () => {
  await node.kill();
  rmSync(directory, { recursive: true });
});

it("a manual backup uses the node's keys, and has no data in clear text", async () => {
  const names = readdirSync(backup);
  expect(names.join(' ')).toMatch(/^backup.json log-\S+\.aof\.age snapshot.rdb.age$/);
  for (const name of names) expect(readFileSync(join(backup, name)).includes(SECRET)).toBe(false);
  expect(await list(backup)).toMatchObject([{ recipients: [first.recipient, second.recipient] }]);
});

it('the backup of a new node is listed from "start", instead of from 1970', async () => {
  const fresh = await startAlone(newPath(), [`-backup-recipients=${first.recipient}`]);
  onTestFinished(async () => void (await fresh.kill()));
  const location = newPath();
  await at(fresh, 'backup', '--to', location);
  expect((await cli(['backup', 'list', '--from', location])).out).toMatch(/ start /);
  const log = await cli(['log', 'a', '--from', location, '--identity', first.file]);
  expect(log.error).toMatch(/no log yet|from its start to 2/);
});

it('each recipient can verify, read and restore it', async () => {
  const verified = await cli(['backup', 'verify', '--from', backup, '--identity', first.file]);
  expect(verified.out).toContain('is intact: 3 keys');
  const env = { HELIOS_BACKUP_IDENTITY_FILE: second.file };
  expect((await cli(['log', 'late', '--from', backup], env)).out).toContain(SECRET);
  const keys = ['--identity', second.file, '--identity', unrelated.file];
  expect((await restore(backup, ...keys)).out).toContain('Restored 3 keys');
  await ask(node.port, 'DEL late');
  await at(node, 'restore', '--from', backup, '--match', 'late', ...keys);
  expect(await ask(node.port, 'GET late')).toBe(SECRET);
});

it('log says why it may have found nothing', async () => {
  const log = (key: string, from: string) =>
    cli(['log', key, '--from', from, '--identity', first.file]);
  const { begins, ends } = (await list(backup))[0]!;
  expect(await log('early', backup)).toMatchObject({
    code: 0,
    out: `${backup} contains no writes to early`,
    error: expect.stringContaining(`the log from ${begins} to ${ends}`),
  });
  expect((await log('lat*', backup)).error).toContain('does not expand patterns');
  expect((await log('never', node.dataDir)).error).toContain('only the recent log');
  expect((await log('late', backup)).error).toBe('');
});

it('log --json prints nothing but JSON when it finds nothing', async () => {
  const result = await cli(['--json', 'log', 'early', '--from', backup, '--identity', first.file]);
  expect(result).toMatchObject({ code: 0, out: '[]', error: '' });
});

it('a missing or wrong key is named before anything is written', async () => {
  const dataDir = newPath();
  const command = ['restore', '--from', backup, '--data-dir', dataDir];
  expect((await cli(command)).error).toMatch(/is encrypted to age1.*no private key was given/);
  const wrong = await cli([...command, '--identity', unrelated.file]);
  expect(wrong.error).toContain(`the given key is for ${unrelated.recipient}`);
  expect(wrong.code).toBe(1);
  expect(existsSync(dataDir)).toBe(false);
  expect((await at(node, 'restore', '--from', backup, '--match', '*')).error).toContain(
    '--identity',
  );
  expect((await cli(['backup', 'verify', '--from', backup])).code).toBe(1);
});

it('checks without a key that no file is missing', async () => {
  const copy = await copyOfBackup();
  const verify = () => cli(['backup', 'verify', '--from', copy, '--metadata-only']);
  expect(await verify()).toMatchObject({ code: 0, out: expect.stringContaining('is complete') });
  rmSync(join(copy, readdirSync(copy)[1]!));
  expect(await verify()).toMatchObject({ code: 1, out: expect.stringContaining('is damaged') });
});

it.each([
  ['the header of the snapshot', 2, 40],
  ['the middle of the snapshot', 2, 500_000],
  ['the end of the snapshot', 2, -1],
  ['the log', 1, -1],
])('reports a flipped bit in %s', async (_place, file, position) => {
  const copy = await copyOfBackup();
  const path = join(copy, readdirSync(copy)[file]!);
  const bytes = readFileSync(path);
  bytes[(position + bytes.length) % bytes.length]! ^= 1;
  writeFileSync(path, bytes);
  const { code, error } = await restore(copy, '--identity', first.file);
  expect(error).toContain(`${path} is damaged`);
  expect(code).toBe(1);
});

it('encrypts to --recipient in a bucket, with a multipart upload', async () => {
  const store = await ObjectStore.start();
  const large = await startAlone(newPath());
  onTestFinished(async () => void (await Promise.all([store.stop(), large.kill()])));
  await at(large, 'set', 'large', randomBytes(7_000_000).toString('base64'));
  await ask(large.port, 'SAVE');
  const to = 's3://bucket/backups';
  const port = String(large.port);
  await cli(['-p', port, 'backup', '--to', to, '--recipient', unrelated.recipient], store.env);
  expect(store.requests.join()).toMatch(/snapshot.rdb.age\?partNumber=2/);
  const verify = ['backup', 'verify', '--from', to, '--identity', unrelated.file];
  expect((await cli(verify, store.env)).out).toContain('is intact: 1 keys');
});

it('a restore says how to keep encrypting', async () => {
  const { error } = await restore(backup, '--identity', first.file);
  expect(error).toContain(`-backup-recipients=${first.recipient},${second.recipient}`);
});

it.each(['directory', 'bucket'])(
  'names the clear text of upgrades in an encrypted %s',
  async (kind) => {
    const store = await ObjectStore.start();
    const plain = await startAlone(newPath());
    onTestFinished(async () => void (await Promise.all([store.stop(), plain.kill()])));
    const to = kind === 'bucket' ? 's3://bucket/helios' : newPath();
    const backUp = (folder: string, ...flags: string[]) =>
      cli(['-p', String(plain.port), 'backup', '--to', to + folder, ...flags], store.env);
    const warnings = async () => (await cli(['backup', 'list', '--from', to], store.env)).error;
    await backUp('/before-0.8.0');
    await backUp('/before-0.9.0', '--recipient', first.recipient);
    await backUp('');
    expect(await warnings()).toBe('');
    await backUp('', '--recipient', first.recipient);
    expect(await warnings()).toMatch(new RegExp(`^${to}/before-0.8.0/\\S+ is in clear text.*$`));
  },
);

describe('a key file', () => {
  const restoreWith = (contents: string | Buffer) => {
    const file = newPath();
    writeFileSync(file, contents);
    return restore(backup, '--identity', file);
  };

  it('is private, and never overwritten', async () => {
    const before = readFileSync(first.file, 'utf8');
    expect(statSync(first.file).mode & 0o777).toBe(0o600);
    expect((await cli(['backup', 'keygen', first.file])).code).toBe(1);
    expect(readFileSync(first.file, 'utf8')).toBe(before);
  });

  it('needs a directory that exists', async () => {
    const missing = newPath();
    const result = await cli(['backup', 'keygen', join(missing, 'backup.key')]);
    expect(result.code).toBe(1);
    expect(JSON.stringify(result)).toContain(`the directory ${missing} does not exist`);
  });

  it('may have several keys, and come from a Windows editor', async () => {
    const text = [unrelated, first].map(({ file }) => readFileSync(file, 'utf8')).join('\n');
    const saved = Buffer.from(`\uFEFF${text.replaceAll('\n', ' \r\n')}`, 'utf16le');
    expect((await restoreWith(saved)).out).toContain('Restored 3 keys');
  });

  it('is not quoted when it is invalid', async () => {
    const { error } = await restoreWith(readFileSync(first.file, 'utf8').slice(0, -3));
    expect(error).toMatch(/line 3 of \S+ is an incomplete or mistyped private key$/);
    expect((await restoreWith(first.recipient)).error).toContain('is a public key');
    expect((await restoreWith('# nothing\n')).error).toContain('contains no private key');
  });

  it('can be the standard input', async () => {
    const line = `${REPOSITORY}/bin/helios-cli backup verify --from ${backup} --identity - <${first.file}`;
    expect((await run('sh', ['-c', line])).output).toMatch(/^\S+ is intact: 3 keys .*\n$/);
  });

  it.skipIf(!hasPrograms('openssl'))('is found in a deployment, unless locked', async () => {
    const store = await ObjectStore.start();
    onTestFinished(() => store.stop());
    const to = 's3://bucket/helios';
    const deployment = newPath();
    await cli(['-p', String(node.port), 'backup', '--to', to], store.env);
    await cli(['init', 'a.test', `--backup-to=${to}`, `--dir=${deployment}`]);
    writeFileSync(`${deployment}/private/backup.key`, readFileSync(first.file));
    const verified = await cli(['backup', 'verify', '--from', deployment], store.env);
    expect(verified.out).toContain('is intact');

    writeFileSync(`${deployment}/private/backup.key`, 'age-encryption.org/v1\n-> scrypt salt 18\n');
    const verify = (...flags: string[]) =>
      cli(['backup', 'verify', '--from', deployment, ...flags], store.env);
    expect(await verify('--identity', first.file)).toMatchObject({ code: 0, error: '' });
    expect(await verify()).toMatchObject({ code: 1, error: expect.stringContaining('age -d') });
  });
});

describe.skipIf(!hasPrograms('age', 'age-keygen'))('the age program', () => {
  it('decrypts the snapshot and the log', async () => {
    const [, segment = '', snapshot = ''] = readdirSync(backup);
    const rdb = newPath();
    const log = newPath();
    await run('age', ['-d', '-i', first.file, '-o', rdb, join(backup, snapshot)]);
    await run('age', ['-d', '-i', second.file, '-o', log, join(backup, segment)]);
    expect((await restore(rdb)).out).toContain('Restored 2 keys');
    expect(readFileSync(log).includes(SECRET)).toBe(true);
  });

  it('generates keys that Helios accepts', async () => {
    const file = newPath();
    const to = newPath();
    await run('age-keygen', ['-o', file]);
    const { output: recipient } = await run('age-keygen', ['-y', file]);
    await at(node, 'backup', '--to', to, '--recipient', recipient);
    expect((await restore(to, '--identity', file)).code).toBe(0);
  });
});

describe('backup_recipients', () => {
  const scheduleTo = (to: string): string[] => [`-backup-to=${to}`, '-backup-log-interval=50ms'];

  it('refuses a typo, and a private key without printing it', async () => {
    const typo = first.recipient.replace(/.$/, (last) => (last === 'q' ? 'p' : 'q'));
    const check = async (value: string): Promise<string> => {
      const file = `${newPath()}.yaml`;
      writeFileSync(file, `atlas:\n  backup_recipients: [${value}]\n`);
      return (await atlasd([`-config=${file}`, '-check-config'])).output;
    };
    expect(await check(typo)).toContain('has a typo');
    const output = await check(readFileSync(first.file, 'utf8').split('\n')[2]!);
    expect(output).toContain('is a private key');
    expect(output).not.toContain('AGE-SECRET');
    const identity = readFileSync(first.file, 'utf8').split('\n')[2]!;
    const { error } = await cli(['backup', '--to', newPath(), '--recipient', identity]);
    expect(error).toContain('is a private key');
    expect(error).not.toContain('AGE-SECRET');
  });

  it('starts a new backup when it changes, and leaves the older ones as they are', async () => {
    const dataDir = newPath();
    const to = newPath();
    for (const [round, key] of [null, first, second].entries()) {
      const keys = key === null ? [] : [`-backup-recipients=${key.recipient}`];
      const daemon = await startAlone(dataDir, [...scheduleTo(to), ...keys]);
      onTestFinished(async () => void (await daemon.kill()));
      await daemon.prints('Backup completed');
      await ask(daemon.port, `SET key-${round} value`);
      const identity = key === null ? [] : ['--identity', key.file];
      await eventually('the write is archived', async () =>
        (await restore(to, ...identity)).out.includes(`Restored ${round + 1} keys`),
      );
      await daemon.end('SIGTERM');
      expect(daemon.errorLines).toEqual([]);
    }
    const backups = await list(to);
    expect(backups.map((it) => it.recipients)).toEqual([[], [first.recipient], [second.recipient]]);
    const [plain, rotated] = backups.map((it) => it.backup) as [string, string];
    expect(JSON.parse(readFileSync(`${plain}/backup.json`, 'utf8')).format).toBe(1);
    expect((await restore(plain)).out).toContain('Restored 1 keys');
    expect((await restore(rotated, '--identity', first.file)).out).toContain('Restored 2 keys');
  });
});

it('a restored cluster of an encrypted source writes clear text only if told to', async () => {
  const location = newPath();
  const dataDir = newPath();
  await at(node, 'backup', '--to', location, '--recipient', first.recipient);
  await cli(['restore', '--from', location, '--data-dir', dataDir, '--identity', first.file]);
  const target = newPath();
  const schedule = [`-backup-to=${target}`, '-backup-log-interval=20ms'];
  const restored = await startAlone(dataDir, schedule);
  onTestFinished(async () => void (await restored.kill()));
  await restored.prints('restored from encrypted');
  expect(await at(restored, 'backup', '--to', target)).toMatchObject({
    code: 1,
    error: expect.stringContaining('restored from encrypted'),
  });
  const encrypted = await at(restored, 'backup', '--to', target, '--recipient', first.recipient);
  expect(encrypted).toMatchObject({ code: 0 });
  expect(await list(target)).toMatchObject([{ recipients: [first.recipient] }]);
  await restored.kill();
  const allowed = await startAlone(dataDir, [...schedule, '-backup-clear-text']);
  onTestFinished(async () => void (await allowed.kill()));
  await eventually('a scheduled backup', async () => (await list(target)).length === 2);
  expect(await at(allowed, 'backup', '--to', newPath())).toMatchObject({ code: 0 });
});
