// Output and exit status of helios-atlasd before main().

import { expect, it } from 'vitest';
import { configured } from '../../harness/settings.js';

it('exits 2 with one line per problem', () => {
  const { err, out, code } = configured(['-listen=x', '-maxclients=0']);
  expect(code).toBe(2);
  expect(out).toBe('');
  expect(err.trimEnd().split('\n')).toEqual([
    expect.stringMatching(/^helios-atlasd: -listen: /),
    expect.stringMatching(/^helios-atlasd: -maxclients: /),
  ]);
});

it('prints help, version and the effective settings, and exits 0', () => {
  expect(configured(['--help'])).toMatchObject({ code: 0, err: '' });
  expect(configured(['--help']).out).toContain('-raft-node-id <id>');
  expect(configured(['--version']).out).toMatch(/^helios-atlasd \d+\.\d+\.\d+(?:\+[\w.]+)?\n$/);
  const checked = configured(['--check-config', '-listen=:1', '--appendonly', 'no']);
  expect(checked.code).toBe(0);
  expect(checked.out).toContain('  listen: ":1" # -listen\n');
  expect(checked.err).toContain('--appendonly: taken as -aof-fsync=none');
});

it('does not exit when the configuration is valid', () => {
  expect(configured(['-listen=:1']).code).toBeNull();
});
