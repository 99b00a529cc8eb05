// The backups that `deploy` takes, checks and restores.

import { expect, it, vi } from 'vitest';
import * as keys from '../../../../src/cli/backup/backup-keys.js';
import { cli } from '../../../integration/cli/run-cli.js';
import { DATA_FILE, withWrite } from '../data.js';
import {
  NEW,
  ONE_HOST,
  Operator,
  OUTAGE,
  RECIPIENT,
  RESTORED,
  SINGLE,
  THREE,
  WITH_MAIL,
} from '../operator.js';
import { putFile } from '../workstation.js';

const NO_KEY = 'no key here can decrypt the backups';

export function testBackups(): void {
  it('verifies the newest backup, if the host has the memory', async () => {
    const op = await Operator.deployed(SINGLE);
    const [newest] = op.site.backUp();
    await op.deploy('', 0, `${newest} is intact`);
    op.host('A').results.set('backup verify', [1, 'damaged']);
    await op.deploy('', 1, 'failed: damaged');
    await op.deploy('--skip-backup', 0);
    op.host('A').freeMemory = 2 ** 20;
    await op.deploy('', 0, 'too little free memory');
    op.site.hosts.clear();
    await op.deploy('--skip-backup', 1, '--skip-backup hides its backups');
  });

  it.each([
    ['a running node without a schedule', '', false, '/var/backups/helios/before-0.14.0'],
    ['a stopped node', '/srv/backups', true, '/srv/backups/before-0.14.0'],
    ['a stopped node with a bucket', 's3://bucket', true, '/var/backups/helios/before-0.14.0'],
  ])('backs up %s before an upgrade', async (_, backupTo, isStopped, folder) => {
    const op = await Operator.create(SINGLE);
    op.set('backup_to', backupTo);
    op.edit('node-1/etc/backup.env', '', 'AWS_ACCESS_KEY_ID=key');
    await op.deploy('', 0);
    if (isStopped) op.stop('A');
    op.version = NEW;
    await op.deploy('', 0, isStopped ? folder : OUTAGE);
    expect(op.host('A').files.names(folder)).toHaveLength(1);
  });

  it.each(['/srv/backups', 's3://bucket'])(
    'names the clear text in %s once it encrypts',
    async (to) => {
      const op = await Operator.create(SINGLE);
      op.set('backup_to', to);
      op.edit('node-1/etc/backup.env', '', 'AWS_ACCESS_KEY_ID=key');
      await op.deploy('', 0);
      op.version = NEW;
      await op.deploy('', 0, OUTAGE);
      op.set('backup_recipients', RECIPIENT);
      await op.deploy('--dry-run', 0, 'clear text', OUTAGE);
      await op.deploy('', 0, 'clear text', NO_KEY, `backing up to ${to}`);
      if (to.startsWith('s3')) await op.deploy('--uninstall --delete-backups', 0, `${to} are kept`);
      else
        expect((await cli(['backup', 'list', `--from=${op.directory}`])).error).toContain(
          'node-1: /srv/backups/before-0.14.0/',
        );
    },
  );

  it('puts no clear text beside encrypted backups, and refuses a restore that stops encrypting', async () => {
    const op = await Operator.deployed(SINGLE);
    op.version = NEW;
    op.set('backup_recipients', RECIPIENT);
    await op.deploy('', 0, OUTAGE, NO_KEY);
    op.stop('A');
    await op.deploy(
      '--rollback',
      0,
      NO_KEY,
      'backing up to /var/lib/helios/atlasd/copy-before-0.13.0',
    );
    op.site.hosts.clear();
    vi.spyOn(keys, 'readBackupKeys').mockResolvedValue([{ identity: '', recipient: RECIPIENT }]);
    await op.deploy('--restore', 0, ...RESTORED);
    op.set('backup_recipients', '');
    op.stop('A');
    await op.deploy('--restore --force', 1, 'would write its backups in clear text');
  });
}

export function testRestores(): void {
  it('finds local backups on any host, and leaves no old node running', async () => {
    const op = await Operator.create(WITH_MAIL);
    op.edit('node-*/etc/atlasd.yaml', '  raft:\n', '$&    data_dir: /raft\n');
    for (const letter of 'ABC')
      op.host(letter).files.mkdirSync('/raft/lost+found', { recursive: true });
    op.set('backup_to', '/backups');
    await op.deploy('', 0);
    op.site.write();
    const [backup] = op.site.backUp(op.host('B').serviceFiles);
    const { writes } = op.site.served!;
    op.site.write();
    const one = await cli(['backup', 'list', `--from=${op.directory}/${backup!.split('/')[2]}`]);
    expect(one).toMatchObject({ code: 0, error: '' });
    await op.deploy('--restore', 0, 'is not restored, because it runs', 'Nothing to change');
    await op.deploy('--restore --at 9', 1, 'the log ends before --at');
    await op.init('replace C=D');
    op.host('C').sshStatus = 255;
    const loss = '--at sets writes aside';
    await op.deploy('--restore --at 2', 1, loss, 'node-3: it still runs, but cannot be stopped');
    op.stop('C');
    op.site.clusterOf(op.host('A').store!)!.members.set('outsider', 'replica');
    await op.deploy('--restore --at 2', 1, loss, 'node-3 (c.invalid), outsider cannot be stopped');
    const flags = '--restore --at 2 --old-hosts-gone';
    await op.deploy(
      `${flags} --dry-run`,
      0,
      loss,
      'node-2: would be down',
      'mail-1: would be down',
    );
    op.host('B').serviceFiles.put('/raft/vote', 'old');
    await op.deploy(flags, 0, loss, ...RESTORED, 'node-3 is unreachable');
    expect(op.site.served!.writes).toEqual(writes);
    expect(op.host('B').files.names('/raft')).toEqual([
      'lost+found',
      expect.stringMatching(/^set-/),
    ]);
    op.host('B').files.put('/etc/fstab', 'nas:/x /backups nfs');
    await op.deploy('--restore --skip-backup', 1, 'the backups of node-2 cannot be read');
    await op.deploy('--restore --skip-backup --accept-older', 0, 'cannot be read', 'not restored');
  });

  it('keeps the backups in a data directory that it empties', async () => {
    const op = await Operator.deployed(SINGLE);
    const { serviceFiles: files, dataDirectory } = op.host('A');
    files.mkdirSync(`${dataDirectory}/own/backups`, { recursive: true });
    op.set('backup_to', `${dataDirectory}/own/backups`);
    await op.deploy('', 0, OUTAGE);
    const stray = op.site.backUp(files, dataDirectory)[0]!.split('/').at(-1);
    op.stop('A');
    await op.deploy('--restore', 0, ...RESTORED);
    await op.deploy('--uninstall --delete-data', 0, 'Kept the backups.');
    expect(files.names(dataDirectory)).toEqual([stray, 'own']);
  });

  it('replaces only an unused cluster with the data directory of another', async () => {
    const op = await Operator.create(ONE_HOST);
    op.set('backup_to', '');
    await op.deploy('', 0);
    await op.deploy('--restore', 1, 'no node has backup_to');
    const flags = `--restore --from ${op.directory}-data`;
    const save = (data: object) =>
      putFile(`${op.directory}-data/${DATA_FILE}`, JSON.stringify(data));
    const data = withWrite({ ...op.site.served!, cluster: op.site.newClusterId() });
    save({ ...data, level: 13 });
    await op.deploy(flags, 1, 'has feature level 13, but the hosts would run level 12');
    save({ ...data, level: 12 });
    await op.deploy(flags, 0, ...RESTORED);
    await op.deploy(flags, 0, 'so it is not restored again. To set its data aside');
    save(withWrite(data));
    await op.deploy(flags, 1, 'has newer data');
    await op.deploy(`${flags} --force`, 0, ...RESTORED, 'forced: node-1');
  });

  it('continues after an interruption, or is given up, but loses no later write', async () => {
    const op = await Operator.deployed(THREE);
    const { site } = op;
    const flags = '--restore --at 2';
    const loss = '--at sets writes aside';
    site.backUp();
    op.edit(
      'node-1/etc/atlasd.yaml',
      '      - { id: node-3',
      '      - { id: x, address: "x:1" }\n$&',
    );
    await op.deploy(flags, 1, 'would wait for its peer x');
    op.edit('node-1/etc/atlasd.yaml', /.*id: x,.*\n/, '');
    for (const { results } of site.hosts.values()) results.set('systemctl disable', [1, 'busy']);
    await op.deploy(flags, 3, loss, 'node-2: b.invalid: systemctl disable');
    await op.deploy('', 1, 'is unfinished. Continue it with --restore --at 2');
    await op.deploy('--restore', 1, 'is unfinished');
    await op.deploy(`${flags} --dry-run`, 0, loss);
    for (const { results } of site.hosts.values()) results.clear();
    await op.deploy('--allow-empty', 0);
    await op.deploy('', 0, 'Nothing to change');

    op.site.onEvent = () => op.host('A').results.set('sync', [1, 'I/O error']);
    await op.deploy(flags, 3, loss, 'I/O error');
    expect([...op.host('A').enabled]).toEqual([]);
    await expect(op.host('A').systemctl('restart', 'helios-atlasd')).rejects.toThrow('unusable');
    op.host('A').results.clear();
    site.onEvent = () => Object.assign(site.restoredMail, { deferred: 1 });
    await op.deploy(flags, 3, 'the restored mail is not on hold: 1 message');
    site.restoredMail.deferred = 0;
    site.write();
    await op.deploy(flags, 0, ...RESTORED);
    expect(site.served!.writes).toHaveLength(2);
  });

  it('takes an empty cluster for the latest state only if all backups are readable', async () => {
    const op = await Operator.create(SINGLE);
    await op.deploy('', 0);
    op.host('A').files.put('/srv/backups/2020-01-01T000000Z-abcdef/backup.json', '');
    await op.deploy('--restore --skip-backup', 1, 'backup.json is damaged');
    await op.deploy('--restore --skip-backup --accept-older', 0, 'is not restored');
    op.host('A').files.put('/srv/backups/2021-01-01T000000Z-abcdef', 'not a directory');
    await op.deploy('--restore --skip-backup', 1, 'is unreadable');
  });
}
