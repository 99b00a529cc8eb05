// Installation, removal, and the copies of a deployment directory.

import { cpSync, rmSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { allFindings } from '../../../../src/cli/monitoring/all-findings.js';
import { writeModelBackup } from '../data.js';
import {
  NEW,
  ONE_HOST,
  Operator,
  OUTAGE,
  RECIPIENT,
  SINGLE,
  THREE,
  WITH_MAIL,
} from '../operator.js';

const UNITS = '/etc/systemd/system';
const DELETE_ALL = '--uninstall --delete-data --delete-backups';

export function testLifecycle(): void {
  it('tells the operator what it does', async () => {
    const op = await Operator.create(ONE_HOST);
    const finding = { level: 'warning', member: 'node-1', what: 'is slow', advice: '' } as const;
    vi.mocked(allFindings).mockResolvedValueOnce([finding]);
    for (const flags of ['--dry-run', '']) await op.run(flags);
    op.version = NEW;
    for (const flags of ['--json', '--restore --at 1', `${DELETE_ALL} --dry-run`, DELETE_ALL])
      await op.run(flags);
    const transcript = op.trace.join('\n').replace(/\d{4}-\d\d-\d\dT[\d:.]+Z(?:-\w+)?/g, 'TIME');
    await expect(transcript).toMatchFileSnapshot('scenarios/transcript.txt');
    const { files, enabled, units } = op.host('A');
    const folders = [
      '/etc',
      '/opt/helios/releases',
      '/usr/local/sbin',
      '/srv/backups',
      '/var/lib/helios/atlasd',
    ];
    expect(folders.flatMap((it) => files.walk(it)).map(([path]) => path)).toEqual([
      '/etc/systemd',
      UNITS,
    ]);
    expect([...enabled, ...units.values()].join('')).toBe('');
    expect(files.text('/var/lib/helios-deploy/restore.json')).toBe('null');
    // A killed agent has left these.
    for (const path of ['/usr/local/sbin/.helios-atlasd', '/opt/helios/.helios-atlasd-new/a'])
      files.put(path, '');
    await op.deploy('', 0, 'has served clients before');
    expect(files.names('/opt/helios/releases/0.14.0-model')).toEqual(['bin', 'package.json']);
  });

  it('uninstalls no member, and deletes nothing unasked', async () => {
    const op = await Operator.deployed(`${THREE} --mail A`);
    const { files, data } = op.host('A');
    await op.deploy('--uninstall node-3', 1, 'it is a member of the cluster');
    await op.deploy('--uninstall --delete-backups node-3', 1, 'may need its backups');
    op.stop('C');
    await op.deploy('--uninstall --delete-data node-3', 1, 'it is a member of the cluster');
    await op.deploy(
      '--uninstall node-3 mail-1',
      0,
      'Kept the data and the backups.',
      'after: unchanged',
    );
    expect([files.existsSync('/etc/helios/ca.pem'), op.host('A').versionOf('helios-cli')]).toEqual([
      true,
      '0.13.0',
    ]);
    const put = (path: string, bytes: Buffer) => files.put(path, bytes);
    const other = writeModelBackup(put, '/srv/backups', { ...data!, cluster: 'other' }, 'node-1');
    op.host('B').results.set('systemctl disable', [1, 'busy']);
    await op.deploy('--uninstall', 3, 'failed: busy');
    op.host('B').results.clear();
    await op.deploy('--uninstall --delete-backups', 0, 'keeping the backups of other clusters');
    expect([op.host('A').data, files.names('/srv/backups')]).toEqual([data, [other.split('/')[3]]]);
  });

  it('undoes the changes of another copy of the directory only on request', async () => {
    const op = await Operator.deployed(ONE_HOST);
    const first = op.directory;
    cpSync(first, `${first}-copy`, { recursive: true });
    op.set('backup_keep', '9');
    await op.deploy('', 0);
    op.directory = `${first}-copy`;
    await op.deploy(
      '',
      1,
      'would undo revision 2',
      ': atlas.backup_keep in etc/atlasd.yaml (node-1)\n',
    );
    await op.deploy('mail-1', 0, 'this directory lacks revision 2');
    await op.deploy('', 1, 'would undo revision 2');
    // Older versions recorded no history of the settings.
    const { files } = op.host('A');
    const record = '/var/lib/helios-deploy/helios-atlasd.revision.json';
    const saved = files.text(record);
    const revision = JSON.parse(saved).history.revisions.at(-1);
    files.put(record, JSON.stringify({ ...JSON.parse(saved), revision, history: undefined }));
    await op.deploy('', 1, 'would undo revision 2');
    files.put(record, saved);
    await op.deploy('--overwrite-newer', 0, 'overwriting revision 2');
    const revisions = op.read('private/revisions.json');
    await op.deploy('', 0, 'Nothing to change');
    expect(op.read('private/revisions.json')).toBe(revisions);
    op.directory = first;
    await op.deploy('', 1, 'would undo revision 4');
  });

  it('lets a new directory adopt the hosts of a lost one', async () => {
    const op = await Operator.deployed(WITH_MAIL);
    const lost = op.directory;
    const kept = () =>
      ['admin/lists.secret', 'node-2/etc/cluster.secret', 'node-3/identity'].map((it) =>
        op.read(it),
      );
    const before = kept();
    const ca = op.read('admin/ca.pem');
    await op.deploy('--adopt', 1, 'already belong to this directory');
    op.directory += '-new';
    await op.init(`${WITH_MAIL} --backup-recipient=${RECIPIENT}`);
    await op.deploy('', 1, 'deployed from another directory');
    await op.deploy('--uninstall', 1, 'deployed from another directory');
    await op.deploy('--adopt --dry-run', 0, 'mail-1: would copy', 'node-3: would add the new CA');
    op.site.replies.set('RAFT.LISTPEERS', '-NOPERM');
    await op.deploy('--adopt', 3, 'the new profile does not work: NOPERM');
    op.site.replies.clear();
    op.stop('C');
    await op.deploy('--adopt', 0, 'node-1: adding the new CA', 'Adopted 4 nodes');
    expect(kept()).toEqual(before);
    expect(op.read('admin/ca.pem')).toContain(ca);
    expect(op.read('node-1/etc/ca.pem').match(/BEGIN/g)).toHaveLength(2);
    expect(op.read('node-1/etc/users.acl').match(/#/g)).toHaveLength(4);
    expect(op.read('mail-1/etc/store.url')).toContain(
      JSON.parse(op.read('private/state.json')).passwords.smtp,
    );
    const adopted = op.directory;
    op.directory = lost;
    await op.deploy('', 1, 'this directory is out of date');
    op.directory = adopted;
    await op.deploy('', 0, 'no key here can decrypt');
    op.directory += '-wrong';
    await op.init('B X');
    await op.deploy(
      '--adopt',
      1,
      'node-1: this host runs node-2',
      'has not installed helios-atlasd',
    );
  });
}

export function testHostFiles(): void {
  it('removes a first installation that does not start', async () => {
    const op = await Operator.create(SINGLE);
    const host = op.host('A');
    op.editForRestart('fails to start');
    await op.deploy('', 4, 'previous files again.\nThe deployment stopped');
    expect(
      [...host.enabled, ...host.units.values(), host.versionOf('helios-atlasd')].join(''),
    ).toBe('');
    op.editForRestart();
    op.set('maxmemory', '1gb');
    await op.deploy('', 0);
    expect(op.events).toBe('start node-1');
  });

  it('deletes obsolete files, repairs permissions, and checks no file in place', async () => {
    const op = await Operator.deployed(SINGLE);
    const { files } = op.host('A');
    files.copy('/etc/helios', '/etc/linked');
    files.symlinkSync('/etc/linked', '/etc/helios/tls').mode = 0o640;
    op.edit('node-1/etc/tls/extra', '', 'text');
    op.edit('node-1/etc/atlasd.yaml', /$/, '# /etc/helios/tls/extra\n');
    await op.deploy('--dry-run', 0);
    files.find('/etc/helios/atlasd.key')!.mode = 0o644;
    files.find('/etc/helios/ca.pem')!.gid = 0;
    files.remove('/etc/helios/users.acl');
    // A killed agent has left these.
    for (const path of ['/etc/helios/.helios-new', '/opt/helios/releases/.discarded/a'])
      files.put(path, '');
    await op.deploy('', 0, '(atlasd.key, atlasd.yaml, ca.pem, extra, users.acl)');
    rmSync(`${op.directory}/node-1/etc/tls/extra`);
    await op.deploy('', 1, 'ENOENT: /etc/helios/tls/extra');
    op.edit('node-1/etc/atlasd.yaml', /#.*extra/, '#');
    await op.deploy('', 0);
    expect(files.existsSync('/etc/linked/extra')).toBe(false);
  });

  it('follows a data directory only once it has moved', async () => {
    const op = await Operator.deployed(SINGLE);
    const { files, data } = op.host('A');
    op.set('data_dir', '/data');
    await op.deploy('', 1, 'move the data');
    files.copy('/var/lib/helios/atlasd', '/data');
    await op.deploy('', 1, 'move the data');
    op.stop('A');
    await op.deploy('', 0, 'the same data');
    expect(op.site.served).toEqual(data);
    files.remove('/srv/backups');
    await op.deploy('--dry-run', 0, 'would give /srv/backups');
    await op.deploy('', 0, OUTAGE, 'restarting (backup-to.conf)');
    expect(op.host('A').store!.unit).toContain('Wants=srv.mount srv-backups.mount');
  });

  it('removes the shared drop-in of 0.5.0 once no unit relies on it', async () => {
    const op = await Operator.create(SINGLE);
    const { files } = op.host('A');
    op.edit('node-1/systemd/helios-atlasd.service', 'User=helios', '');
    op.edit('node-1/systemd/helios-.service.d/common.conf', '', 'User=helios\n');
    files.put(`${UNITS}/helios-.service.d/common.conf`, 'User=helios\nUMask=0077\n');
    for (const name of ['proxy', 'own']) files.put(`${UNITS}/helios-${name}.service`, 'User=ann');
    await op.deploy('', 0, 'might run as root: helios-proxy.');
    files.put(`${UNITS}/helios-proxy.service.d/own.conf`, 'UMask=0');
    await op.deploy('', 0);
    expect(files.names(UNITS)).not.toContain('helios-.service.d');
  });
}
