// The Lua binary is pinned by its checksum.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readLuaBinary, readVerifiedBinary } from '../../../src/platform/lua-binary.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

it('refuses a binary that differs in one bit', () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'lua.wasm');
  writeFileSync(
    path,
    readLuaBinary().map((byte, at) => (at === 1000 ? byte ^ 1 : byte)),
  );
  expect(() => readVerifiedBinary(path)).toThrow(/lua\.wasm has SHA-256 .* Reinstall/);
});
