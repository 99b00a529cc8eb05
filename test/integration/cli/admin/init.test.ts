// The files that `helios-cli init` writes. test/docs/manual/production.test.ts deploys them.

import { X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  cpSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { createCa } from '../../../../src/cli/init/certificates.js';
import { Deployment } from '../../../../src/cli/init/deployment.js';
import { DeploymentDirectory } from '../../../../src/cli/init/directory.js';
import { hasPrograms, run } from '../../../harness/programs.js';
import { REPOSITORY } from '../../../harness/repository.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { cli } from '../run-cli.js';

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => rmSync(directory, { recursive: true }));

const pathOf = (name: string): string => join(directory, name);
const init = (words: string) =>
  cli(['init', ...words.split(' '), '--dir', directory], { HELIOS_PROFILE: pathOf('missing') });

function files(): Record<string, string> {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  return Object.fromEntries(
    names
      .filter((name) => statSync(pathOf(name)).isFile())
      .map((name) => [name, readFileSync(pathOf(name), 'utf8')]),
  );
}

/** Runs a command that must succeed, and returns the existing files that it changed. */
async function changedBy(words: string): Promise<string[]> {
  const before = files();
  expect(await init(words)).toMatchObject({ code: 0, error: '' });
  const after = files();
  return Object.keys(before).filter((name) => before[name] !== after[name]);
}

describe.skipIf(!hasPrograms('openssl'))('helios-cli init', () => {
  it('gives each secret only to those who need it', async () => {
    await changedBy('a.test --mail m.test --client shop');
    const all = files();
    const holders = (secret = ''): string[] =>
      Object.keys(all).filter((name) => all[name]!.includes(secret));
    const { passwords } = JSON.parse(all['private/state.json']!);
    expect(holders(passwords.default)).toEqual(['admin/profile.yaml', 'private/state.json']);
    expect(holders(passwords.smtp)).toEqual(['mail-1/etc/store.url', 'private/state.json']);
    expect(holders(all['admin/lists.secret'])).toEqual([
      'admin/lists.secret',
      'mail-1/etc/lists.secret',
    ]);
    for (const name of Object.keys(all)) {
      if (/\.key$|cluster\.secret$/.test(name)) expect(holders(all[name])).toEqual([name]);
      expect(statSync(pathOf(name)).mode & 0o077).toBe(0);
    }
    expect(parse(all['node-1/etc/atlasd.yaml']!).atlas.raft).not.toHaveProperty('tls_ca_file');
  });

  it('issues strictly valid certificates for one host and purpose each', async () => {
    await changedBy('Ann@a.test,192.0.2.1,root@2001:db8::1');
    expect(files()['node-1/host']).toBe('Ann@a.test\n');
    const anHourAgo = Math.floor(Date.now() / 1_000) - 3_600;
    for (const [file, flags, isValid] of [
      ['node-1/etc/atlasd.pem', '-purpose sslserver -verify_hostname a.test', true],
      ['node-2/etc/atlasd.pem', '-purpose sslclient -verify_ip 192.0.2.1', true],
      ['node-3/etc/atlasd.pem', '-verify_ip 2001:db8::1', true],
      ['node-3/etc/atlasd.pem', '-verify_hostname a.test', false],
      ['admin/client.pem', `-attime ${anHourAgo}`, true],
      ['admin/client.pem', '-purpose sslclient', true],
      ['admin/client.pem', '-purpose sslserver', false],
    ] as const) {
      const strict = ['verify', '-x509_strict', '-CAfile', pathOf('admin/ca.pem')];
      const { code, output } = await run('openssl', [...strict, ...flags.split(' '), pathOf(file)]);
      expect(code === 0, output).toBe(isValid);
      expect(new X509Certificate(files()[file]!).ca).toBe(false);
    }
  });

  it.each([
    ['a.test:6379', 'without a port'],
    ['10.0.0.256', 'not a host'],
    ['a.test,-oX@b.test', 'invalid user name'],
    ['0.0.0.0', 'not a host'],
    ['a.test A.test', 'already the host of node-1'],
    ['a.test --client ../x', 'not a client name'],
    ['a.test --backup-to backups', 'absolute path'],
    ['a.test --backup-to /home/ann', 'cannot use home'],
    ['renew', 'check --dir'],
  ])('refuses "%s" and writes nothing', async (words, message) => {
    expect((await init(words)).error).toContain(message);
    expect(readdirSync(directory)).toEqual([]);
  });

  it('works with only the files of the container image', async () => {
    const image = readFileSync(join(REPOSITORY, 'Dockerfile'), 'utf8')
      .split(/^FROM /m)
      .at(-1)!;
    expect(image).toMatch(/apt-get install .* openssl/);
    for (const [, name = ''] of image.matchAll(/^COPY (?:--from=build \/app\/)?(\S+)/gm)) {
      if (name === 'node_modules') symlinkSync(join(REPOSITORY, name), pathOf(name));
      else cpSync(join(REPOSITORY, name), pathOf(name), { recursive: true });
    }
    const result = await run(pathOf('bin/helios-cli'), ['init', 'a.test', '--dir', pathOf('out')]);
    expect(result.code, result.output).toBe(0);
  });

  it('never overwrites a deployment, a host or a client', async () => {
    await changedBy('a.test --client shop');
    const before = files();
    for (const words of ['b.test', 'add b.test a.test', 'add --client shop', 'add']) {
      expect((await init(words)).code, words).toBe(1);
    }
    expect(files()).toEqual(before);
  });

  it('adds a host without reusing the ID of a deleted one', async () => {
    await changedBy('a.test b.test --backup-to s3://bucket/helios');
    rmSync(pathOf('node-2'), { recursive: true });
    expect(await changedBy('add b.test')).toEqual(['private/state.json']);
    expect(parse(files()['node-3/etc/atlasd.yaml']!).atlas.raft.peers).toEqual([
      { id: 'node-1', address: 'a.test:7000' },
      { id: 'node-3', address: 'b.test:7000' },
    ]);
    expect(Object.keys(files())).toContain('node-3/etc/backup.env');
  });

  it('renews only keys and certificates, and keeps the CA', async () => {
    await changedBy('a.test --mail a.test --client shop');
    const names = ['admin/client', 'client-shop/client', 'mail-1/etc/smtp', 'node-1/etc/atlasd'];
    expect(await changedBy('renew')).toEqual(names.flatMap((at) => [`${at}.key`, `${at}.pem`]));
  });

  it("does not overwrite another CA's certificate or its key", async () => {
    await changedBy('a.test');
    const file = pathOf('node-1/etc/atlasd.pem');
    writeFileSync(file, createCa('other').cert);
    expect(await changedBy('renew')).toEqual(['admin/client.key', 'admin/client.pem']);
    expect((await init('renew')).out).toContain("kept another CA's certificate in node-1");
    rmSync(file);
    expect(await changedBy('renew')).toContain('node-1/etc/atlasd.key');
  });

  it("overlaps the passwords, can repeat that step, and keeps the operator's edits", async () => {
    await changedBy('a.test --mail m.test');
    const acl = 'node-1/etc/users.acl';
    const hashes = (): string[] => files()[acl]!.match(/#\w+/g)!;
    appendFileSync(pathOf(acl), 'user shop off\n');
    const old = hashes();
    expect((await init('rotate-passwords --finish')).error).toContain('no rotation');
    const state = 'private/state.json';
    expect(await changedBy('rotate-passwords')).toEqual(['mail-1/etc/store.url', acl, state]);
    expect(await changedBy('rotate-passwords')).toEqual([]);
    const both = hashes();
    expect(both).toHaveLength(4);
    for (const id of ['node-1', 'mail-1']) {
      expect((await init('rotate-passwords --finish')).error).toContain(`not deployed to ${id}`);
      const staged = new DeploymentDirectory(directory);
      Deployment.open(staged).noteDeployed([id]);
      staged.commit();
    }
    expect(await changedBy('rotate-passwords --finish')).toEqual([
      'admin/profile.yaml',
      acl,
      state,
    ]);
    expect(hashes()).toEqual(both.filter((hash) => !old.includes(hash)));
    expect(files()[acl]).toContain('user shop off');
    await changedBy('rotate-passwords');
    expect((await init('rotate-passwords --finish')).error).toContain('not deployed');
  });
});

it.each(['url: "valkey://:secret@a', 'secret', '', 'url: secret', '{ url: "valkey://a", ca: x }'])(
  'the invalid profile %j is reported without its password',
  async (text) => {
    writeFileSync(pathOf('profile'), text);
    const { error } = await cli(['--profile', pathOf('profile'), 'status']);
    expect(error).toMatch(/^helios-cli: profile .*(?:invalid YAML|expected)/);
    expect(error).not.toMatch(/\bsecret/);
  },
);
