// Output and exit status of helios-atlasd before main().

import { expect, it } from 'vitest';
import { runConfigure } from '../../../harness/settings.js';

it('invalid flags cause exit code 2 and one error line per flag', () => {
  const { err, out, code } = runConfigure(['-listen=x', '-maxclients=0']);
  expect(code).toBe(2);
  expect(out).toBe('');
  expect(err.trimEnd().split('\n')).toEqual([
    expect.stringMatching(/^helios-atlasd: -listen: /),
    expect.stringMatching(/^helios-atlasd: -maxclients: /),
  ]);
});

it('prints help, version and the effective settings, and exits 0', () => {
  expect(runConfigure(['--help'])).toMatchObject({ code: 0, err: '' });
  expect(runConfigure(['--help']).out).toContain('-raft-node-id <id>');
  expect(runConfigure(['--version']).out).toMatch(/^helios-atlasd \d+\.\d+\.\d+(?:\+[\w.]+)?\n$/);
  const checked = runConfigure(['--check-config', '-listen=:1', '--appendonly', 'no']);
  expect(checked.code).toBe(0);
  expect(checked.out).toContain('  listen: ":1" # -listen\n');
  expect(checked.err).toContain('--appendonly: has no effect');
});

it('does not exit when the configuration is valid', () => {
  expect(runConfigure(['-listen=:1']).code).toBeNull();
});

it.each([
  ['s3://admin:hush@bucket/a', 'must not contain credentials'],
  ['s3:/admin:hush@bucket/a', 'mistyped'],
  ['gcs://bucket/a?key=hush', 'gcs:// is not supported'],
])('-check-config redacts -backup-to=%s, and warns', (to, cause) => {
  const { code, out, err } = runConfigure(['-check-config', `-backup-to=${to}`]);
  expect(code).toBe(0);
  expect(err).toMatch(new RegExp(`-backup-to: backups will fail: .*${cause}`));
  expect(out + err).not.toContain('hush');
});

it.each(['s3://bucket/ann@host', 'backups:2027'])('-check-config shows -backup-to=%s', (to) => {
  const { out, err } = runConfigure(['-check-config', `-backup-to=${to}`]);
  expect(out).toContain(`backup_to: "${to}"`);
  expect(err).toBe('');
});
