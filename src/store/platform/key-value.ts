// A small ordered key-value store on LevelDB. The simulator has its own implementation. Errors are
// those of LevelDB.

import { Level } from 'level';

export interface KeyValue {
  /** Undefined if the key does not exist. */
  get(key: string): Promise<string | undefined>;
  /** Durable when it resolves. */
  put(key: string, value: string): Promise<void>;
  isEmpty(): Promise<boolean>;
  close(): Promise<void>;
}

/** Opens or creates a database in its own directory. Rejects if another process has it open. */
export type OpenKeyValue = (directory: string) => Promise<KeyValue>;

const DURABLE_WRITE = { sync: true };

export const openLevel: OpenKeyValue = async (directory) => {
  // Uncompressed tables can be checked before they are opened (store/storage/level-files.ts).
  const level = new Level<string, string>(directory, { compression: false });
  await level.open();
  return {
    get: (key) => level.get(key),
    put: (key, value) => level.put(key, value, DURABLE_WRITE),
    isEmpty: async () => (await level.keys({ limit: 1 }).all()).length === 0,
    close: () => level.close(),
  };
};
