// Reads the data file locations from a redis.conf.

import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { readRedisConf } from '../../../../src/store/storage/redis-conf.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

it.each([`'my dump.rdb'`, '"my dump.rdb"', '"my\\x20dump.rdb"'])(
  'reads the quoted name %s as Redis does',
  async (name) => {
    const path = `${temporaryDirectory()}/redis.conf`;
    writeFileSync(path, `# Don't edit\r\n  dbfilename\t${name}\r\nappendonly no\r\n`);
    const expected = { dbfilename: 'my dump.rdb', appendonly: 'no' };
    expect(await readRedisConf(systemDisk, path)).toEqual(expected);
  },
);
