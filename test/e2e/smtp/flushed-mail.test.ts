// Undoing a flush of the mail queue, and signing resent mail, with a real store and helios-cli.

import { cpSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, queueIdOf, sendOne } from './client.js';
import { ListsRig } from './lists-rig.js';
import { refuse, type SinkRules } from './next-hop.js';
import { removeStore, startStore, urlOf } from './store.js';

async function open(rules: SinkRules = {}) {
  const store = await startStore();
  onTestFinished(() => removeStore(store));
  return { store, rig: await ListsRig.open(urlOf(store), rules) };
}

it('smtp recover restores flushed mail on hold, beside newer mail', {
  timeout: 180_000,
}, async () => {
  const { store, rig } = await open();
  const limits = [{ name: 'ip', of: 'connections', by: 'client', max: 100, per: '1m' }];
  const { smtpPort, service } = await rig.node({ queue: { concurrency: 0 }, limits });
  const submit = async (to: string, body = largeMessage(100)) =>
    queueIdOf(await sendOne(smtpPort, { to: [to], body }));
  const large = largeMessage(200_000);
  const held = await submit('held@b.test');
  await submit('large@b.test', large);
  await rig.cli(`queue hold ${held}`);
  await rig.smtp('suppressions add gone@b.test');
  await rig.smtp('set-limit ip 192.0.2.1 5');
  await ask(store.port, 'FLUSHALL');
  await submit('later@b.test');
  expect(await rig.doctor()).toMatch(/suppression list.*rate limit overrides.*the mail queue/);
  await eventually('the node reports it', async () =>
    /^mail_data_erased\S* [23]$/m.test(await service.metrics.registry.metrics()),
  );

  const recover = `recover --from ${store.dataDir}`;
  const restored = { suppressions: 1, overrides: 1, messages: 2, wereHeld: [held], lost: [] };
  expect(await rig.smtp(recover)).toEqual(restored);
  expect(await rig.doctor()).not.toContain('erased');
  await rig.node({ limits });
  await eventually('the new message arrives', () => rig.sink.received.length === 1);
  expect((await rig.cli('queue release --all')).out).toBe('2 messages released.');
  await eventually('the others arrive', () => rig.sink.received.length === 3);
  const arrived = rig.sink.received.find(({ to }) => to.includes('large@b.test'));
  expect(arrived!.text).toContain(large.slice(large.indexOf('\r\n\r\n')));
  await eventually('the queue is empty', async () => (await service.queue.depth()).leased === 0);
  expect(await rig.smtp(recover)).toMatchObject({ messages: 0 });

  // This flush finds the suppression and the override, but no mail.
  await ask(store.port, 'FLUSHALL');
  expect(await rig.smtp('recover --accept-loss')).toEqual({
    lost: expect.not.arrayContaining(['queue']),
  });
});

it('smtp recover undoes two flushes in turn, and reports the loss until then', {
  timeout: 120_000,
}, async () => {
  const { store, rig } = await open();
  const { smtpPort, service } = await rig.node({ queue: { concurrency: 0 } });
  for (const to of ['first@b.test', 'second@b.test']) {
    await sendOne(smtpPort, { to: [to] });
    await ask(store.port, 'FLUSHALL');
    await eventually('the node reports it', () => service.lists.erased.includes('queue'));
  }
  const recover = `smtp recover --from ${store.dataDir}`;
  const partly = await rig.cli(recover);
  expect(partly).toMatchObject({ code: 1, out: expect.stringContaining('1 message, on hold') });
  expect(await rig.doctor()).toContain('erased the mail queue');
  const [at] = /--at \d+/.exec(partly.out)!;
  expect((await rig.cli(`${recover} ${at}`)).out).toContain('1 message, on hold');
  expect(await rig.doctor()).not.toContain('erased the mail queue');
  expect((await rig.cli('queue release --all')).out).toBe('2 messages released.');
});

it('smtp recover reports a backup from before the flush, and a newer source completes it', {
  timeout: 120_000,
}, async () => {
  let refused = /./;
  const { store, rig } = await open({
    rcpt: (to) => (refused.test(to) ? refuse(451, '4.2.1 Mailbox busy') : undefined),
  });
  const limits = [{ name: 'ip', of: 'connections', by: 'client', max: 100, per: '1m' }];
  const { smtpPort, service } = await rig.node({ queue: { retry_schedule: '1h' }, limits });
  const isIdle = async () => (await service.queue.depth()).leased === 0;
  const submit = async (...to: string[]) => {
    const id = queueIdOf(await sendOne(smtpPort, { to, body: largeMessage(100_000) }));
    await eventually('it is deferred', async () =>
      (await rig.cli(`queue show ${id}`)).out.includes('busy'),
    );
    return id;
  };
  await submit('old@b.test');
  const sent = await submit('sent@b.test');
  const half = await submit('sent-too@b.test', 'other@b.test');
  await rig.smtp('suppressions add early@b.test');
  await rig.smtp('set-limit ip 192.0.2.1 5');
  const backups = temporaryDirectory();
  await rig.cli(`backup --to ${backups}`);
  refused = /^(?!sent)/;
  await rig.cli(`queue retry ${sent} ${half}`);
  await eventually('two are sent', async () => rig.sink.received.length === 2 && (await isIdle()));
  await submit('new@b.test');
  await rig.smtp('suppressions add late@b.test');
  await ask(store.port, 'FLUSHALL');

  const partly = await rig.cli(`smtp recover --from ${backups}`);
  expect(partly.out).toMatch(/1 suppression.*3 messages.*data directory.*--accept-loss/s);
  expect(partly.code).toBe(1);
  expect(await rig.doctor()).toMatch(/suppression list.*rate limit overrides.*the mail queue/);

  const fully = await rig.cli(`smtp recover --from ${store.dataDir}`);
  expect(fully.out).toMatch(new RegExp(`Deleted 1 .*: ${sent}\n.*partly sent.*: ${half}\n`));
  expect(fully.code).toBe(0);
  expect(await rig.doctor()).not.toContain('erased');
  refused = /^$/;
  await rig.cli(`queue delete ${half}`);
  expect((await rig.cli('queue release --all')).out).toBe('2 messages released.');
  await eventually('they arrive', () => rig.sink.received.length === 4);
  const released = rig.sink.received.slice(2).flatMap(({ to }) => to);
  expect(released.sort()).toEqual(['new@b.test', 'old@b.test']);
});

it('a second smtp recover corrects the outdated entries of the first, but not later changes', {
  timeout: 120_000,
}, async () => {
  const { store, rig } = await open();
  const limits = [{ name: 'ip', of: 'connections', by: 'client', max: 100, per: '1m' }];
  const node = await rig.node({ limits });
  for (const name of ['leaked', 'paused', 'edited', 'same'])
    await rig.smtp(`logins add ${name} --senders any`);
  for (const name of ['back', 'gone']) await rig.smtp(`suppressions add ${name}@b.test`);
  await rig.smtp('set-limit ip 192.0.2.1 5');
  const backups = temporaryDirectory();
  await rig.cli(`backup --to ${backups}`);
  for (const change of ['remove leaked', 'disable paused', 'remove edited'])
    await rig.smtp(`logins ${change}`);
  await rig.smtp('suppressions remove back@b.test');
  await rig.smtp('set-limit ip 192.0.2.1 7');
  await node.stop();
  await ask(store.port, 'FLUSHALL');

  expect((await rig.cli(`smtp recover --from ${backups}`)).code).toBe(1);
  await rig.cli('smtp logins disable edited');
  await rig.cli('smtp suppressions add new@b.test');
  const { code, out } = await rig.cli(`smtp recover --from ${store.dataDir}`);
  expect(code).toBe(0);
  expect(out.split('earlier recovery:\n')[1]?.split('\n').sort()).toEqual([
    '    back@b.test',
    expect.stringContaining('kept 1 suppression'),
    '  removed the login leaked',
    '  updated the login paused',
    '  updated the override ip 192.0.2.1/32',
  ]);
  const logins = (await rig.cli('smtp logins list')).out;
  expect(logins).toMatch(/edited.*disabled.*\n.*paused.*disabled.*\n.*same.*enabled/);
  expect(logins).not.toContain('leaked');
});

it('a second smtp recover corrects the DKIM keys of the first', async () => {
  const { store, rig } = await open();
  await rig.smtp('domains add gone.example --dmarc none');
  const node = await rig.node();
  await rig.addDomain();
  const backups = temporaryDirectory();
  await rig.cli(`backup --to ${backups}`);
  for (const domain of ['gone.example', 'example.org']) await rig.smtp(`domains remove ${domain}`);
  await rig.addDomain();
  const signatures = await rig.signaturesVia(node);
  expect(signatures).toHaveLength(1);
  await node.stop();
  await ask(store.port, 'FLUSHALL');

  expect((await rig.cli(`smtp recover --from ${backups}`)).code).toBe(1);
  const { code, out } = await rig.cli(`smtp recover --from ${store.dataDir}`);
  expect(code).toBe(0);
  expect(out).toContain('removed the domain gone.example');
  expect(out).toContain('updated the domain example.org');
  expect((await rig.cli('smtp domains list')).out).not.toContain('gone.example');
  expect(await rig.signaturesVia(await rig.node())).toEqual(signatures);
}, 120_000);

it('restore --match ends the report of flushed lists only if the backup has their last changes', async () => {
  const { store, rig } = await open();
  const backUp = async (): Promise<string> => {
    const backups = temporaryDirectory();
    await rig.cli(`backup --to ${backups}`);
    return `restore --from ${backups} --match *`;
  };
  await rig.smtp('logins add leaked --senders any');
  await rig.smtp('suppressions add ann@b.test');
  const restoreOld = await backUp();
  await rig.smtp('logins remove leaked');
  await rig.smtp('suppressions remove ann@b.test');
  await rig.smtp('suppressions add bob@b.test');
  await ask(store.port, 'FLUSHALL');

  const partly = await rig.cli(restoreOld);
  expect(await rig.doctor()).toMatch(/erased the mail logins.*erased the suppression list/);
  expect(partly.out).toMatch(/1 suppression.*Incomplete.*data directory.*--accept-loss/s);
  expect(partly.code).toBe(1);
  const fully = await rig.cli(`smtp recover --from ${store.dataDir}`);
  expect(fully.out).toContain('removed the login leaked');
  // Without a reported loss, an old backup is no failure.
  expect((await rig.cli(restoreOld)).code).toBe(0);

  const restoreCurrent = await backUp();
  for (const command of ['SET unrelated 1', 'FLUSHALL', 'FLUSHALL']) await ask(store.port, command);
  expect((await rig.cli(restoreCurrent)).code).toBe(0);
  expect(await rig.doctor()).not.toContain('erased');

  await ask(store.port, 'FLUSHALL');
  const [, reached] = /up to entry (\d+)/.exec(partly.out)!;
  expect((await rig.cli(`${restoreOld} --at ${reached}`)).code).toBe(0);
  expect(await rig.doctor()).not.toContain('erased');
}, 120_000);

it('smtp recover does not take an earlier flush for the one that its source lacks', {
  timeout: 120_000,
}, async () => {
  const { store, rig } = await open();
  const { smtpPort } = await rig.node({ queue: { concurrency: 0 } });
  await sendOne(smtpPort, { to: ['first@b.test'] });
  await ask(store.port, 'FLUSHALL');
  expect((await rig.cli(`smtp recover --from ${store.dataDir}`)).code).toBe(0);
  await sendOne(smtpPort, { to: ['second@b.test'] });
  const reached = /raft_commit_index:(\d+)/.exec(String(await ask(store.port, 'INFO raft')))![1];
  const copy = join(temporaryDirectory(), 'copy');
  cpSync(join(store.dataDir, 'appendonlydir'), copy, { recursive: true });
  await sendOne(smtpPort, { to: ['third@b.test'] });
  await ask(store.port, 'FLUSHALL');

  for (const at of ['', ' --at 999999']) {
    const { code, out } = await rig.cli(`smtp recover --from ${copy}${at}`);
    expect(out).toMatch(/2 messages, on hold.*incomplete/s);
    expect(code).toBe(1);
    expect(await rig.doctor()).toContain('erased the mail queue');
  }
  expect((await rig.cli(`smtp recover --from ${copy} --at ${reached}`)).code).toBe(0);
  expect(await rig.doctor()).not.toContain('erased the mail queue');
});

it('smtp recover tells two flushes apart after a restart from a later snapshot', async () => {
  const { store, rig } = await open();
  const { smtpPort } = await rig.node({ queue: { concurrency: 0 } });
  const copyLog = (): string => {
    const copy = join(temporaryDirectory(), 'copy');
    cpSync(join(store.dataDir, 'appendonlydir'), copy, { recursive: true });
    return copy;
  };
  await sendOne(smtpPort, { to: ['first@b.test'] });
  await ask(store.port, 'FLUSHALL');
  expect((await rig.cli(`smtp recover --from ${store.dataDir}`)).code).toBe(0);
  const early = copyLog();
  await sendOne(smtpPort, { to: ['second@b.test'] });
  await ask(store.port, 'FLUSHALL');
  const complete = copyLog();
  await store.endWithSnapshot();
  await store.start();
  await ask(store.port, 'DBSIZE');
  expect(await ask(store.port, 'INFO persistence')).toMatch(/^helios_flushed_at:\r?$/m);

  const partly = await rig.cli(`smtp recover --from ${early}`);
  expect(partly.out).toMatch(/1 message, on hold.*incomplete/s);
  expect(partly.code).toBe(1);
  expect(await rig.smtp(`recover --from ${complete}`)).toMatchObject({ lost: [] });
  const { out } = await rig.cli('queue');
  expect(out.match(/\w+@b\.test/g)?.sort()).toEqual(['first@b.test', 'second@b.test']);
});

it("smtp recover restores no message without its body if one shard's backups lag", {
  timeout: 120_000,
}, async () => {
  const directory = temporaryDirectory();
  const start = async (name: string) => {
    const flags = [`-backup-to=${directory}/${name}-backups`, '-backup-log-interval=50ms'];
    const shard = await startAlone(join(directory, name), flags);
    onTestFinished(async () => {
      await shard.kill();
    });
    await shard.prints('Backup completed');
    return shard;
  };
  const [bodies, queue] = await Promise.all([start('bodies'), start('queue')]);
  const rig = await ListsRig.open(urlOf(bodies));
  await rig.cli(`shards add 127.0.0.1:${queue.port}`);
  await rig.cli('shards rebalance');
  const source = join(directory, 'source');
  /** Copies a shard's backups once they have a command that affects the key `{bodies}mark`. */
  const copyAfter = async (name: string, command: string): Promise<void> => {
    const from = `${directory}/${name}-backups`;
    await eventually(`${from} has ${command}`, async () =>
      (await rig.cli(`log {bodies}mark --from ${from}`)).out.includes(command),
    );
    cpSync(from, source, {
      recursive: true,
      filter: (path) => !basename(path).startsWith('temp-'),
    });
  };
  await ask(bodies.port, 'INCR {bodies}mark');
  await copyAfter('bodies', 'INCR');
  const { smtpPort } = await rig.node({ queue: { concurrency: 0 } });
  await sendOne(smtpPort, { to: ['small@b.test'] });
  await sendOne(smtpPort, { to: ['large@b.test'], body: largeMessage(100_000) });
  for (const { port } of [bodies, queue]) await ask(port, 'FLUSHALL');
  await copyAfter('queue', 'FLUSHALL');

  const partly = await rig.cli(`smtp recover --from ${source}`);
  expect(partly.out + partly.error).toMatch(/1 message, on hold.*incomplete/s);
  expect(partly.code).toBe(1);
  await copyAfter('bodies', 'FLUSHALL');
  expect(await rig.smtp(`recover --from ${source}`)).toMatchObject({ messages: 2, lost: [] });
});

it('a resend is signed with a key that was added after the failure', {
  timeout: 120_000,
}, async () => {
  let isRefusing = true;
  const { rig } = await open({
    rcpt: () => (isRefusing ? refuse(550, '5.7.30 DKIM required') : undefined),
  });
  const { smtpPort, service } = await rig.node();
  await sendOne(smtpPort, { body: `From: ann@example.org\r\n${largeMessage(100_000)}` });
  await eventually('it is kept', async () => (await service.queue.kept.status()).unreported === 1);
  isRefusing = false;
  await rig.addDomain();
  expect((await rig.cli('queue resend --unreported')).out).toBe('1 message resent.');
  const { text } = await eventually('it arrives', () => rig.sink.received[0] ?? null);
  expect(await rig.signaturesOf(text)).toHaveLength(1);
});

it.each(['smtp recover', 'restore --match *'])(
  '%s brings back the shared settings, but never replaces later ones',
  async (command) => {
    const { store, rig } = await open();
    await rig.applySettings({ queue: { max_age: '1h' } });
    const backups = temporaryDirectory();
    await rig.cli(`backup --to ${backups}`);
    await ask(store.port, 'FLUSHALL');
    const { settings } = await rig.node();
    expect(settings.isReady).toBe(false);
    const restore = () => rig.cli(`${command} --from ${backups}`);
    expect((await restore()).out).toContain('the shared mail settings from the backup');
    await eventually('the node has them', () => settings.facts.revision?.number === 1);
    expect(await rig.doctor()).not.toContain('shared mail settings');
    await rig.applySettings({ queue: { max_age: '2h' } });
    await restore();
    expect(await rig.smtp('settings show')).toMatchObject({ settings: { 'queue.max_age': '2h' } });
  },
  60_000,
);
