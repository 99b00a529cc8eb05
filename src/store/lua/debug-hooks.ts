// Removes the test for debug hooks that luaV_execute makes before every Lua instruction. Scripts
// have no debug library, so no hook is ever set. The test uses no fuel.

import { OP } from '../../base/wasm/instructions.js';

const STATE_PARAMETER = 0;
const MASK_LOCAL = 2;
const ALIGNMENT = 0;
/** The offset of `hookmask` in lua_State. */
const HOOK_MASK_OFFSET = 56;
/** LUA_MASKLINE | LUA_MASKCOUNT. */
const STEP_HOOKS = 12;

const LOAD_MASK = [OP.localGet, STATE_PARAMETER, OP.loadByte, ALIGNMENT, HOOK_MASK_OFFSET];
const TEST_MASK = [OP.localTee, MASK_LOCAL, OP.const, STEP_HOOKS, OP.and, OP.isZero];
const HOOK_TEST = Buffer.from([...LOAD_MASK, ...TEST_MASK]);

/** Replaces the hook mask by 0, so V8 drops the test. Null unless `body` is luaV_execute. */
export function withoutHookTest(body: Uint8Array): Uint8Array | null {
  const at = Buffer.from(body.buffer, body.byteOffset, body.length).indexOf(HOOK_TEST);
  if (at < 0) return null;
  const rest = body.subarray(at + LOAD_MASK.length);
  return Buffer.concat([body.subarray(0, at), Uint8Array.of(OP.const, 0), rest]);
}
