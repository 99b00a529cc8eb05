// Runs the commands of other systems' guides in order, with the guides' own ports and paths.

import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasPrograms } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { ERROR_REPLY, Sandbox, sandboxUnavailableReason } from '../manual/sandbox.js';
import { CONTAINER_SHIMS } from './elemta.js';
import { type CommandCheck, titleOf } from './line.js';
import { GUIDE_GROUPS } from './scenes.js';

const PROGRAMS = ['redis-cli', 'curl', 'jq', 'haproxy', 'nginx'];
const skipReason = hasPrograms(...PROGRAMS) ? sandboxUnavailableReason() : 'a program is missing';

async function check(line: CommandCheck, sandbox: Sandbox): Promise<void> {
  if (line.log !== undefined) {
    await sandbox.run(`${line.command} >${line.log} 2>&1 &`);
    await sandbox.until(`cat ${line.log}`, line.prints ?? /./);
  } else if (line.prints !== undefined) {
    await sandbox.until(line.command, line.prints);
  } else {
    const { status, output } = await sandbox.run(line.command);
    expect(status, output).toBe(0);
    expect(output).not.toMatch(ERROR_REPLY);
  }
}

describe.skipIf(skipReason !== null).each(GUIDE_GROUPS)(
  'guides of other systems',
  ({ files, documents }) => {
    let directory: string;
    let sandbox: Sandbox;

    beforeAll(async () => {
      directory = temporaryDirectory();
      for (const name of ['bin', 'examples', 'node_modules', 'package.json']) {
        symlinkSync(join(REPOSITORY, name), join(directory, name));
      }
      // Provide our programs and folders under the names that the guides use.
      symlinkSync('bin/helios-atlasd', join(directory, 'rivetqd'));
      symlinkSync('examples/web-nodes', join(directory, 'scripts'));
      for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
      sandbox = new Sandbox(directory);
      for (const command of CONTAINER_SHIMS) await sandbox.run(command);
    });
    afterAll(async () => {
      await sandbox.close();
      rmSync(directory, { recursive: true });
    });

    describe.each(Object.entries(documents))('%s', (_, lines) => {
      for (const line of lines) {
        if ('command' in line) it(titleOf(line), () => check(line, sandbox));
      }
    });
  },
);
