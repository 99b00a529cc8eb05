// Mistakes that `deploy` must name with status 1, which promises that no service has changed.

import { rmSync } from 'node:fs';
import { it } from 'vitest';
import { newDirectory } from '../file-system.js';
import { ONE_HOST, Operator, SINGLE, WITH_MAIL } from '../operator.js';

const UNIT = 'node-1/systemd/helios-atlasd.service';

type Mistake = [text: string, cause: (operator: Operator) => unknown, layout?: string];

const host = (fields: object) => (op: Operator) => Object.assign(op.host('A'), fields);
const fails =
  (command: string, status = 1) =>
  (op: Operator) =>
    op.host('A').results.set(command, [status, 'no']);
const hasFile =
  (path: string, text = '') =>
  (op: Operator) =>
    op.host('A').files.put(path, text);
const blocks = (port: number) => (op: Operator) => op.host('B').firewalled.add(port);
const uses = (letter: string, port: number) => (op: Operator) =>
  op.host(letter).ports.set(port, '');

const MISTAKES: Mistake[] = [
  ['node-1: a.invalid: ssh failed (the last words)', host({ sshStatus: 255 })],
  ['sudo failed', host({ sshStatus: 91 })],
  ['Node is missing', host({ sshStatus: 92 })],
  ['Node is too old', host({ sshStatus: 93 })],
  ['cannot run Node as root: a banner', host({ sshStatus: 1 })],
  ["behind this machine's", host({ clockAheadMs: -31_000 })],
  ["ahead of this machine's", host({ clockAheadMs: 31_000 })],
  ['Install the package util-linux', fails('command -v setpriv')],
  ['failed: no. The host must run systemd', fails('systemctl show')],
  ['/srv/backups does not respond', fails('stat --dereference', 124)],
  ['must own the backups', fails('backup check')],
  ['/srv is in /etc/fstab, but not mounted', hasFile('/etc/fstab', 'nas:/x /srv nfs')],
  ['/var is in /etc/fstab, but not mounted', hasFile('/etc/fstab', '/dev/b /var xfs')],
  ['it contains other files', hasFile('/srv/backups/photos')],
  [
    'ca.pem was edited on this host',
    (op) => {
      const { files } = op.host('A');
      files.umask = 0o077;
      files.put('/etc/helios/ca.pem', 'other');
    },
  ],
  [
    'belongs to the user ID 9',
    (op) => {
      op.host('A').accounts.passwd.set('ann', 9);
      op.site.sharedFiles.root.entries!.set('backups', newDirectory(0o700, 9));
    },
  ],
  [
    'another deployment from ann? is still at work',
    (op) => op.host('A').locks.set('\0helios-atlasd-deploy', (socket) => socket.end('ann\n')),
  ],
  ['Begin ExecStart with helios-atlasd', (op) => op.edit(UNIT, 'ExecStart=', '$&/usr/bin/')],
  ['/etc/helios/atlasd.yaml is invalid', (op) => op.editForRestart('is invalid')],
  ['tcp_keepalive: unknown key', (op) => op.set('tcp_keepalive', '5')],
  ['ProtectHome in the unit hides /home/data', (op) => op.set('data_dir', '/home/data')],
  ['the URL is mistyped', (op) => op.set('backup_to', 's3:/bucket')],
  ['credentials in node-1/etc/backup.env', (op) => op.set('backup_to', 's3://bucket')],
  [
    'a private key of the backups',
    (op) => op.edit('node-1/etc/k', '', `AGE-SECRET-KEY-1${'Q'.repeat(20)}`),
  ],
  ['revisions.json is damaged', (op) => op.edit('private/revisions.json', '', '[1]')],
  [
    'installs a different /etc/helios/ca.pem',
    (op) => op.edit('mail-1/etc/ca.pem', '', '#'),
    ONE_HOST,
  ],
  ['the files disagree', (op) => op.set('maxmemory', '1gb', 'node-2'), WITH_MAIL],
  ['127.0.0.1:9090: the port is in use', uses('A', 9090)],
  [
    '0.0.0.0:587: the port is in use',
    (op) => [op.edit('mail-1/etc/smtp.yaml', '25]', '25, 587]'), uses('A', 587)(op)],
    ONE_HOST,
  ],
  [':8443: the port is in use', uses('A', 8443)],
  ['0.0.0.0:25: the port is in use', uses('A', 25), ONE_HOST],
  ['node-3: its host cannot reach node-2 at b.invalid:7000', blocks(7000), WITH_MAIL],
  ['mail-1: its host cannot reach node-2 at b.invalid:6379', blocks(6379), WITH_MAIL],
  ['this machine cannot reach node-1', (op) => op.host('A').firewalled.add(6379)],
];

const UNREADABLE_FOLDERS: Mistake[] = [
  ['node-1: its folder has no file for', (op) => rmSync(`${op.directory}/${UNIT}`)],
  ['admin/client.key', (op) => rmSync(`${op.directory}/admin/client.key`)],
  ['would run as root', (op) => op.edit(UNIT, 'User=helios', '')],
  ['cannot use home or temporary directories', (op) => op.set('backup_to', '/tmp/backups')],
];

export function testRefusals(): void {
  it.each(MISTAKES)('says: %s', async (text, cause, layout = SINGLE) => {
    const op = await Operator.create(layout);
    cause(op);
    await op.deploy('', 1, text, 'No service was changed.');
  });

  it.each(UNREADABLE_FOLDERS)('says at once: %s', async (text, cause) => {
    const op = await Operator.create(SINGLE);
    cause(op);
    await op.deploy('', 1, text);
  });

  it('accepts a host that only comes close to those mistakes', async () => {
    const op = await Operator.create(SINGLE);
    const { files, results, accounts } = op.host('A');
    op.host('A').clockAheadMs = -30_000;
    files.put('/etc/fstab', 'nas:/x /srv nfs\n#nas:/y /var nfs\n/dev/c /sr xfs');
    files.put('/proc/self/mounts', 'nas:/x /srv nfs');
    for (const name of ['lost+found', '.snapshot']) files.put(`/srv/backups/${name}`, '');
    accounts.passwd.set('ann', 637);
    results.set('--version', [0, 'systemd 245']);
    op.set('data_dir', '/home/helios/data');
    op.edit(UNIT, 'ProtectHome=true', '$&\nBindPaths=/home/helios');
    op.edit(UNIT, /-config=(.*)/, '-config=$$FILE\nEnvironment="FILE=$1"');
    op.editForRestart('is deprecated');
    op.edit('node-1/etc/.editor', '', `AGE-SECRET-KEY-1${'Q'.repeat(20)}`);
    await op.deploy('node-9', 2, "node-9 is not a node's folder");
    const warnings = ['has systemd 245', 'node-1: a setting is deprecated', '--host names another'];
    await op.deploy('--host=X', 0, ...warnings, 'with ID 638', 'gave /home/helios/data');
  });
}
