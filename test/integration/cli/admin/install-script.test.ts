// Runs examples/deploy/install.sh in a temporary directory, with stand-ins for system programs.

import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { REPOSITORY } from '../../../harness/repository.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

it('installs, rolls back and protects files in subdirectories of etc', () => {
  const root = temporaryDirectory();
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (name: string, text: string): void => {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text, { mode: 0o755 });
  };
  const script = readFileSync(join(REPOSITORY, 'examples/deploy/install.sh'), 'utf8');
  write('install.sh', script.replaceAll('/etc/', `${root}/host/`).replaceAll(' -g helios', ''));
  write('bin/id', '#!/bin/sh\necho 0');
  write('bin/systemctl', '#!/bin/sh');
  write('bin/helios-smtp', '#!/bin/sh\ngrep -qx valid host/helios/smtp.yaml');
  write('identity', 'mail-1');
  write('systemd/helios-smtp.service', '');
  const key = 'dkim/my keys/a.key';
  const installed = (name: string) => readFileSync(join(root, 'host/helios', name), 'utf8');
  const install = (configuration: string, keyText: string) => {
    write('etc/smtp.yaml', configuration);
    write(`etc/${key}`, keyText);
    const env = { PATH: `${root}/bin:${process.env.PATH}` };
    return spawnSync('sh', [join(root, 'install.sh')], { env, encoding: 'utf8' });
  };

  expect(install('valid', 'first')).toMatchObject({ status: 0, stderr: '' });
  expect(install('broken', 'second').stderr).toContain('put back');
  expect([installed('smtp.yaml'), installed(key)]).toEqual(['valid', 'first']);
  expect(install('valid', 'third').status).toBe(0);
  expect(installed(key)).toBe('third');
  write(`host/helios/${key}`, 'edited');
  expect(install('valid', 'fourth').stderr).toContain(`${key} was edited`);
});
