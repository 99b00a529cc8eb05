// What `deploy` packs for the hosts, from a small package.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { PackedRelease } from '../../../src/deploy/release/release.js';
import * as ownPackage from '../../../src/platform/process.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

it('packs the programs and each version of a dependency, under an ID that follows the code', async () => {
  const root = temporaryDirectory();
  vi.spyOn(ownPackage, 'packagePath').mockReturnValue(root);
  const put = (name: string, text = ''): string => {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
    return name;
  };
  const needs = (folder: string, dependencies: object): string =>
    put(`${folder}package.json`, JSON.stringify({ dependencies }));
  const packed = [
    ...['bin/cli', 'dist/a/main.cjs', 'dist/a/main.cjs.cache', 'examples/a'].map((it) => put(it)),
    needs('', { first: '1', second: '1' }),
    needs('node_modules/first/', { second: '2', third: '1' }),
    needs('node_modules/first/node_modules/second/', {}),
    needs('node_modules/second/', { first: '1', third: '1' }),
    needs('node_modules/third/', { second: '1' }),
  ];
  for (const name of ['dist/a.map', 'dist/.built', 'dist/test-programs/a', 'node_modules/unused/a'])
    put(name);
  const release = new PackedRelease();
  const files = JSON.parse(String(gunzipSync(Buffer.from(await release.archive(), 'base64'))));
  expect(Object.keys(files).sort()).toEqual(packed.sort());
  put('dist/a/main.cjs.cache', 'another build');
  expect(new PackedRelease().id).toBe(release.id);
  put('dist/a/main.cjs', 'other code');
  expect(new PackedRelease().id).not.toBe(release.id);
  rmSync(join(root, 'node_modules/third'), { recursive: true });
  expect(() => new PackedRelease()).toThrow('the package third is missing');
});
