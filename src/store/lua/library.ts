// A Lua library implemented in JavaScript: a global table with functions and constants.

import type { HostFunction } from './host-functions.js';
import type { LuaVm } from './lua-vm.js';

export interface Library {
  readonly name: string;
  readonly functions: Readonly<Record<string, HostFunction>>;
  readonly constants?: Readonly<Record<string, number | string>>;
  /** Names of fields with the NULL light userdata as value (cjson.null). */
  readonly nulls?: readonly string[];
  /** Called before each run, to reset state that the library keeps outside the VM. */
  readonly begin?: () => void;
}

/** Creates a library for a VM. Called once for each VM. */
export type LibraryMaker = (vm: LuaVm) => Library;
