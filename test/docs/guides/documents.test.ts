// Runs the commands of the public documents in order, with the documents' own ports and paths.

import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasPrograms } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { Box, FAULT, sandboxUnavailableReason } from '../manual/box.js';
import { CONTAINERS } from './elemta.js';
import { type CommandCheck, titleOf } from './line.js';
import { SCENES } from './scenes.js';

const PROGRAMS = ['redis-cli', 'curl', 'jq', 'haproxy', 'nginx'];
const reason = hasPrograms(...PROGRAMS) ? sandboxUnavailableReason() : 'a program is missing';

async function check(line: CommandCheck, box: Box): Promise<void> {
  if (line.log !== undefined) {
    await box.run(`${line.command} >${line.log} 2>&1 &`);
    await box.until(`cat ${line.log}`, line.prints ?? /./);
  } else if (line.prints !== undefined) {
    await box.until(line.command, line.prints);
  } else {
    const { status, output } = await box.run(line.command);
    expect(status, output).toBe(0);
    expect(output).not.toMatch(FAULT);
  }
}

describe.skipIf(reason !== null).each(SCENES)('guides of other systems', ({ files, documents }) => {
  let directory: string;
  let box: Box;

  beforeAll(async () => {
    directory = temporaryDirectory();
    for (const name of ['bin', 'examples', 'node_modules', 'package.json']) {
      symlinkSync(join(REPOSITORY, name), join(directory, name));
    }
    // Provide our programs and folders under the names that the guides use.
    symlinkSync('bin/helios-atlasd', join(directory, 'rivetqd'));
    symlinkSync('examples/web-nodes', join(directory, 'scripts'));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    box = new Box(directory);
    for (const command of CONTAINERS) await box.run(command);
  });
  afterAll(async () => {
    await box.close();
    rmSync(directory, { recursive: true });
  });

  describe.each(Object.entries(documents))('%s', (_, lines) => {
    for (const line of lines) {
      if ('command' in line) it(titleOf(line), () => check(line, box));
    }
  });
});
