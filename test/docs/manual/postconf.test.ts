// Postfix accepts the postconf commands of the manual. commands.test.ts omits them where Postfix is
// missing; this test makes that visible as a skip.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsOf, PAGES } from '../../harness/manual.js';
import { hasPrograms, run } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

it.skipIf(!hasPrograms('postconf'))('postconf accepts the commands of the manual', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'main.cf'), '');
  for (const command of PAGES.flatMap(commandsOf).filter((each) => each.startsWith('postconf '))) {
    const { code, output } = await run('sh', ['-c', command], { env: { MAIL_CONFIG: directory } });
    expect(code, output).toBe(0);
  }
  expect(readFileSync(join(directory, 'main.cf'), 'utf8')).toContain('check_policy_service');
});
