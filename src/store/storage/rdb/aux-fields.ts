// Reads the start of an RDB file: magic, version and the AUX fields before the first key. They
// contain the log position of a snapshot, which can be read without loading it.

import type { FilesToRead } from '../../../platform/files/disk.js';
import { damagedSnapshot } from '../storage-errors.js';
import {
  type AuxFields,
  type AuxValue,
  FUNCTIONS,
  isJsonList,
  OPCODE,
  RdbError,
} from './format.js';
import type { RdbInput } from './input.js';
import { JsonListReader } from './json-list.js';
import { RdbSource } from './source.js';

const MAGIC_BYTES = 9;

/** Whether a file that begins with these bytes is an RDB file. */
export function isRdb(start: Buffer): boolean {
  return /^(REDIS|VALKEY)/.test(start.latin1Slice(0, MAGIC_BYTES));
}

/** Checks the magic, `REDIS0011` or `VALKEY080`, and returns the version. */
export function readMagic(input: RdbInput): number {
  const magic = input.bytes(MAGIC_BYTES).latin1Slice();
  const version = Number(/^(?:REDIS|VALKEY)(\d+)$/.exec(magic)?.[1] ?? 0);
  if (version === 0) throw input.fail('it does not begin with REDIS or VALKEY and a version');
  return version;
}

/**
 * Returns the AUX fields before the first key and the size of the file. Rejects with E_RDB, naming
 * the file, or DiskError. Scripts, libraries and kept pops are empty unless `withCode` is set.
 */
export async function readAux(
  disk: FilesToRead,
  path: string,
  { withCode = false } = {},
): Promise<{ aux: AuxFields; bytes: number }> {
  const source = await RdbSource.open(disk, path);
  try {
    const aux = new Map<string, AuxValue>();
    const libraries: string[] = [];
    const { input } = source;
    let began = false;
    let list: JsonListReader | null = null;
    await source.run(() => {
      if (!began) {
        readMagic(input);
        began = true;
        return true;
      }
      if (list?.step()) return true;
      const opcode = input.remaining === 0 ? OPCODE.eof : input.byte();
      if (opcode === OPCODE.function2) {
        const code = input.string();
        if (withCode) libraries.push(code);
        return true;
      }
      if (opcode !== OPCODE.aux) return false;
      const name = input.string();
      list = isJsonList(name) ? new JsonListReader(input, withCode) : null;
      aux.set(name, list?.items ?? input.string());
      return true;
    });
    if (aux.has(FUNCTIONS)) aux.set(FUNCTIONS, libraries);
    return { aux, bytes: source.size };
  } catch (error) {
    throw error instanceof RdbError ? damagedSnapshot(path, error) : error;
  } finally {
    await source.close();
  }
}
