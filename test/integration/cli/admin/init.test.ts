// The files that `helios-cli init` writes. test/docs/manual/production.test.ts deploys them.

import { X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { newBackupKey } from '../../../../src/cli/backup/backup-keys.js';
import { createCa } from '../../../../src/deploy/init/certificates.js';
import { Deployment } from '../../../../src/deploy/init/deployment.js';
import { DeploymentDirectory } from '../../../../src/deploy/init/directory.js';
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

const inventory = () => parse(files()['hosts.yaml']!);
const peersOf = (id: string): string[] =>
  parse(files()[`${id}/etc/atlasd.yaml`]!).atlas.raft.peers.map(
    (peer: Record<string, string>) => `${peer.id}=${peer.address}`,
  );
const hostsIn = (name: string): string => /@([^"\n]+)/.exec(files()[name]!)![1]!;
const opened = () => Deployment.open(new DeploymentDirectory(directory));

function edit(name: string, from: string | RegExp, to: string): void {
  const text = files()[name]!;
  expect(text).toMatch(from);
  writeFileSync(pathOf(name), text.replace(from, to));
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

  it('encrypts the backups on request, and keeps the private key from the nodes', async () => {
    const { recipient: second } = await newBackupKey();
    const { out } = await init(`a.test --encrypt-backups --backup-recipient ${second}`);
    expect(out).toContain(`Keep a copy of ${pathOf('private/backup.key')} elsewhere`);
    await changedBy('add b.test');
    const all = files();
    const holders = Object.keys(all).filter((name) => all[name]!.includes('AGE-SECRET-KEY-'));
    expect(holders).toEqual(['private/backup.key']);
    const [own] = /age1\w+/.exec(all['private/backup.key']!)!;
    for (const id of ['node-1', 'node-2'])
      expect(parse(all[`${id}/etc/atlasd.yaml`]!).atlas.backup_recipients).toEqual([own, second]);
  });

  it('issues strictly valid certificates for one host and purpose each', async () => {
    await changedBy('Ann@a.test,192.0.2.1,root@2001:db8::1');
    expect(inventory()['node-1']).toMatchObject({ host: 'a.test', ssh: 'Ann@a.test' });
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
    ['a.test --backup-to abs://container/helios', 'abs:// is not supported'],
    ['a.test --backup-credentials metadata', 'needs a bucket'],
    ['a.test --backup-to /home/ann', 'cannot use home'],
    ['a.test --ssh b.test=b', 'not one of the new hosts'],
    ['a.test --ssh a.test=-oX', 'not an ssh destination'],
    ['db=a.test', 'expected a name such as node-4'],
    ['a.test --backup-recipient age1x', 'expected'],
    ['renew', 'check --dir'],
  ])('refuses "%s" and writes nothing', async (words, message) => {
    expect((await init(words)).error).toContain(message);
    expect(readdirSync(directory)).toEqual([]);
  });

  it('works with only the files of the container image', async () => {
    const image = readFileSync(join(REPOSITORY, 'Dockerfile'), 'utf8')
      .split(/^FROM /m)
      .at(-1)!;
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

  it('renews only keys and certificates, and keeps the CA', async () => {
    await changedBy('a.test --mail a.test --client shop');
    const names = ['admin/client', 'client-shop/client', 'mail-1/etc/smtp', 'node-1/etc/atlasd'];
    expect(await changedBy('renew')).toEqual(names.flatMap((at) => [`${at}.key`, `${at}.pem`]));
  });

  it("does not overwrite another CA's certificate or its key", async () => {
    await changedBy('a.test');
    const file = pathOf('node-1/etc/atlasd.pem');
    writeFileSync(file, (await createCa('other')).cert);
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

describe('the inventory', () => {
  const CONFIG = 'node-1/etc/atlasd.yaml';

  it("gives a new node the operator's settings, and changes only the lists of the others", async () => {
    await changedBy('a.test b.test --mail m.test');
    edit(CONFIG, 'atlas:\n', '$&  maxclients:   77 # ours\n  availability_zone: a\n');
    edit(CONFIG, 'metrics_port: 127.0.0.1', 'metrics_port: a.test');
    writeFileSync(pathOf('node-1/etc/binary'), Buffer.from([0xff, 0]));
    const before = files()[CONFIG]!;
    const { out } = await init('add c.test --ssh c.test=ann@alias --mail n.test');
    expect(out).toContain('settings of node-1. Review atlas.availability_zone');
    const line = '      - { id: node-3, address: "c.test:7000" }\n';
    expect(files()[CONFIG]).toBe(before.replace(/.*b\.test:7000.*\n/, `$&${line}`));
    expect(parse(files()['node-3/etc/atlasd.yaml']!)).toMatchObject({
      atlas: { maxclients: 77, advertise_addr: 'c.test:6379', raft: { node_id: 'node-3' } },
      observability: { metrics_port: 'c.test:9090' },
    });
    expect(peersOf('node-3')).toEqual(peersOf('node-1'));
    expect(readFileSync(pathOf('node-3/etc/binary'))).toEqual(Buffer.from([0xff, 0]));
    expect(new X509Certificate(files()['node-3/etc/atlasd.pem']!).checkHost('c.test')).toBeTruthy();
    expect(parse(files()['mail-2/etc/smtp.yaml']!).node_id).toBe('mail-2');
    for (const name of ['admin/profile.yaml', 'mail-1/etc/store.url', 'mail-2/etc/store.url'])
      expect(hostsIn(name)).toBe('a.test:6379,b.test:6379,c.test:6379');
    expect(opened().logins[2]).toMatchObject({ host: 'c.test', login: 'ann@alias' });
  });

  it('replaces all nodes of a host, and never reuses an ID', async () => {
    await changedBy('a.test b.test --mail b.test');
    edit('node-2/etc/atlasd.yaml', 'backup_keep: 7', 'backup_keep: 3');
    await changedBy('replace b.test=c.test');
    expect(Object.keys(inventory())).toEqual(['node-1', 'node-3', 'mail-2']);
    expect(files()['node-3/etc/atlasd.yaml']).toContain('backup_keep: 3');
    expect(peersOf('node-1')).toEqual(['node-1=a.test:7000', 'node-3=c.test:7000']);
    expect(hostsIn('mail-2/etc/store.url')).toBe('a.test:6379,c.test:6379');
    expect(opened().leaving.map(({ id }) => id)).toEqual(['node-2', 'mail-1']);
    const staged = new DeploymentDirectory(directory);
    Deployment.open(staged).noteRetired('node-2');
    staged.commit();
    await changedBy('add b.test');
    expect(peersOf('node-4').at(-1)).toBe('node-4=b.test:7000');
    expect(readdirSync(directory)).not.toContain('node-2');
  });

  it('undoes a removal if the host is added again before a deployment', async () => {
    await changedBy('a.test b.test');
    const before = files();
    await changedBy('remove node-2');
    expect(peersOf('node-1')).toEqual(['node-1=a.test:7000']);
    await changedBy('add b.test');
    expect(files()).toEqual(before);
  });

  it('warns of fewer than three voters, but not of a replacement', async () => {
    await changedBy('a.test b.test c.test');
    expect((await init('replace c.test=d.test')).out).not.toContain('Warning');
    expect((await init('remove b.test d.test')).out).toContain('goes from 3 voters to 1');
  });

  it("remembers a node's former address until the node is deployed", async () => {
    await changedBy('ann@a.test');
    const movedFrom = () => opened().records[0]!.movedFrom;
    for (const host of ['b.test', 'c.test']) {
      edit('hosts.yaml', /node-1: .*/, `node-1: { host: ${host} }`);
      await changedBy('update');
      expect(movedFrom()).toEqual({ host: 'a.test', login: 'ann@a.test' });
    }
    const staged = new DeploymentDirectory(directory);
    Deployment.open(staged).noteDeployed(['node-1']);
    staged.commit();
    expect(movedFrom()).toBeUndefined();
  });

  it('skips a node whose folder was deleted, until the folder is back', async () => {
    await changedBy('a.test b.test c.test');
    renameSync(pathOf('node-3'), pathOf('saved'));
    for (const words of ['renew', 'rotate-passwords', 'add d.test']) {
      expect(await init(words), words).toMatchObject({
        code: 0,
        out: expect.stringContaining('Warning: node-3 (c.test) has no folder, so it is skipped'),
      });
    }
    expect(opened().logins.map(({ id }) => id)).toEqual(['node-1', 'node-2', 'node-4']);
    expect(opened().leaving).toEqual([]);
    expect(peersOf('node-4').join()).not.toContain('node-3');
    renameSync(pathOf('saved'), pathOf('node-3'));
    expect((await init('update')).out).not.toContain('Warning');
    expect(peersOf('node-4')).toContain('node-3=c.test:7000');
  });

  it('removes a node without a folder, or gives its host to a new node', async () => {
    await changedBy('a.test b.test c.test');
    for (const id of ['node-2', 'node-3']) rmSync(pathOf(id), { recursive: true });
    await changedBy('remove node-2');
    expect(opened().leaving.map(({ id }) => id)).toEqual(['node-2']);
    await changedBy('add c.test');
    expect(Object.keys(inventory())).toEqual(['node-1', 'node-4']);
    expect(opened().skippedNodes).toEqual([]);
  });

  it('gives a shard its own peers, and a read replica its role', async () => {
    await changedBy('a.test');
    expect((await init('add b.test c.test --shard 2')).out).toContain('Cluster mode');
    expect((await init('add d.test')).error).toContain('which shard?');
    await changedBy('add d.test --shard 1 --replica');
    expect(peersOf('node-3')).toEqual(['node-2=b.test:7000', 'node-3=c.test:7000']);
    expect(peersOf('node-4')).toEqual(['node-1=a.test:7000', 'node-4=d.test:7000']);
    expect(parse(files()['node-4/etc/atlasd.yaml']!).atlas.raft.role).toBe('replica');
    expect(hostsIn('admin/profile.yaml')).toBe('a.test:6379,d.test:6379');
  });

  it('needs "init update" after an edit, except of an ssh destination', async () => {
    await changedBy('node-2=a.test node-5=b.test');
    edit('hosts.yaml', 'host: a.test', '$&, ssh: alias');
    expect(opened().logins[0]!.login).toBe('alias');
    edit('hosts.yaml', /host: b.test.*/, 'host: c.test } # moved\nnode-7: { host: d.test }');
    expect(() => opened().logins).toThrow('init update');
    await changedBy('update');
    expect(files()['hosts.yaml']).toContain('# moved');
    expect(peersOf('node-2')).toEqual([
      'node-2=a.test:7000',
      'node-5=c.test:7000',
      'node-7=d.test:7000',
    ]);
    expect(new X509Certificate(files()['node-5/etc/atlasd.pem']!).checkHost('c.test')).toBeTruthy();
    expect(await changedBy('update')).toEqual([]);
  });

  it('refuses invalid changes, and writes nothing', async () => {
    await changedBy('a.test b.test');
    const before = files();
    for (const [words, message] of [
      ['remove node-9', 'not a node or a host'],
      ['remove node-1 node-2', 'needs a store node'],
      ['replace node-1', 'expected OLD=NEW'],
      ['replace node-1=a.test', 'just deploy'],
      ['replace node-1=b.test', 'already the host of node-2'],
      ['replace node-1=c.test node-2=a.test', 'until the next deployment'],
      ['add c.test --shard 2 --replica', 'shard 2 needs a voter'],
      ['add node-2=c.test', 'used already'],
    ]) {
      expect((await init(words!)).error, words).toContain(message);
    }
    expect(files()).toEqual(before);
    for (const [line, message] of [
      ['node-3: { host: c.test, port: 1 }', /node-3: .*"port"/],
      ['node-3: { host: c.test, role: mail }', /cannot have the role/],
      ['node-1: { host: c.test }', /hosts.yaml: .*unique/],
    ] as const) {
      writeFileSync(pathOf('hosts.yaml'), `${before['hosts.yaml']}${line}\n`);
      expect((await init('update')).error).toMatch(message);
    }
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
