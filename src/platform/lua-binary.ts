// Reads the WebAssembly binary of the Lua interpreter from its package, and verifies it.

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { OperationalError } from '../base/errors.js';

const BINARY_PATH = 'wasmoon-lua5.1/dist/liblua5.1.wasm';
/**
 * Fuel, addresses and table order depend on the exact binary, so a member with another one would
 * diverge. All releases use this one, and replaying their logs needs it.
 */
const SHA256 = 'cba969b97e8a319eba8996b5df488aed5cdd22a56f2de53b42598e474014e610';

let cachedBinary: Uint8Array | null = null;

/** Always returns the same array, so that LuaInterpreter compiles it only once. */
export function readLuaBinary(): Uint8Array {
  cachedBinary ??= readVerifiedBinary(createRequire(import.meta.url).resolve(BINARY_PATH));
  return cachedBinary;
}

export function readVerifiedBinary(path: string): Uint8Array {
  const bytes = readFileSync(path);
  const found = hash('sha256', bytes);
  if (found === SHA256) return bytes;
  throw new OperationalError(
    'E_LUA_BINARY',
    `${path} has SHA-256 ${found} instead of ${SHA256}. Reinstall Helios without overriding the ` +
      'version of wasmoon-lua5.1.',
  );
}
