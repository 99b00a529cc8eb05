// Tests examples/systemd without systemd as PID 1: the units pass validation, and a node reports
// readiness on the notification socket.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { backupDirectoryDropIn, startDropIn } from '../../../src/deploy/files/units.js';
import { startAlone } from '../../harness/daemon.js';
import { hasPrograms, run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

it.skipIf(!hasPrograms('systemd-analyze'))('systemd accepts the units', async () => {
  const units = join(directory, 'units');
  cpSync(join(REPOSITORY, 'examples/systemd'), units, { recursive: true });
  const names = readdirSync(units).filter((name) => name.endsWith('.service'));
  expect(names).toHaveLength(4);
  for (const name of names) {
    const text = readFileSync(join(units, name), 'utf8');
    expect(text).toMatch(/^User=helios$/m);
    // systemd looks for the program in npm's install location.
    writeFileSync(join(units, name), text.replace('ExecStart=', `ExecStart=${REPOSITORY}/bin/`));
  }
  const backups = '/mnt/nas-1/my backups';
  const dropIn = backupDirectoryDropIn(backups);
  const mount = await run('systemd-escape', ['--path', '--suffix=mount', backups]);
  expect(/^After=.*$/m.exec(dropIn)![0].split(' ')).toContain(mount.output.trim());
  mkdirSync(join(units, 'helios-atlasd.service.d'));
  writeFileSync(join(units, 'helios-atlasd.service.d/backup-to.conf'), dropIn);
  writeFileSync(join(units, 'helios-atlasd.service.d/10.conf'), startDropIn('', ['/mnt/my data']));
  const env = { SYSTEMD_UNIT_PATH: `${units}:/lib/systemd/system` };
  const files = names.map((name) => join(units, name));
  expect(await run('systemd-analyze', ['verify', ...files], { env })).toMatchObject({
    code: 0,
    output: '',
  });
});

it('a reload needs no program but the shell', async () => {
  const text = readFileSync(join(REPOSITORY, 'examples/systemd/helios-atlasd.service'), 'utf8');
  const command = /^ExecReload=(.+)$/m.exec(text)?.[1] ?? '';
  const programs = join(directory, 'programs');
  mkdirSync(programs);
  symlinkSync('/bin/sh', join(programs, 'sh'));
  const service = spawn('sleep', ['60']);
  // Like systemd, run the program without a shell.
  const env = { PATH: programs, MAINPID: String(service.pid) };
  const reload = spawnSync('/bin/sh', ['-c', `exec ${command}`], { env, encoding: 'utf8' });
  if (reload.status !== 0) service.kill();
  const [, signal] = await once(service, 'exit');
  expect({ problem: reload.stderr, signal }).toEqual({ problem: '', signal: 'SIGHUP' });
});

/** Prints the first datagram that comes to a socket. */
const LISTENER = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('open', flush=True)
print(s.recv(4096).decode(), flush=True)
s.recv(4096)
`;

it.skipIf(!hasPrograms('systemd-notify', 'python3'))(
  'a node notifies systemd that it has started',
  async () => {
    const socket = join(directory, 'notify');
    const listener = spawn('python3', ['-c', LISTENER, socket], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let received = '';
    listener.stdout.on('data', (text: Buffer) => {
      received += text.toString();
    });
    await once(listener.stdout, 'data');
    const node = await startAlone(join(directory, 'data'), [], { env: { NOTIFY_SOCKET: socket } });
    await once(listener, 'exit');
    await node.kill();
    expect(received).toBe('open\nREADY=1\n');
  },
);
