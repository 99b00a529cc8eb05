// The page on shared lists works with the cluster of `npm start`.

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blockWith } from '../../harness/manual.js';
import { installPackage } from '../../harness/package.js';
import { hasPrograms } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { Sandbox, sandboxUnavailableReason } from './sandbox.js';
import { LISTS_PAGE, runListsPage } from './shared-lists-page.js';

const CAN_RUN = hasPrograms('dkimverify') && sandboxUnavailableReason() === null;

it.skipIf(!CAN_RUN)(
  'adds a login, a domain and suppressions to all nodes of npm start',
  { timeout: 180_000 },
  async () => {
    const directory = temporaryDirectory();
    const installed = installPackage(directory);
    cpSync(join(REPOSITORY, 'test/docs/manual/site'), join(installed, 'site'), { recursive: true });
    const sandbox = new Sandbox(installed, { NEXT_HOP_DNS: '127.0.0.1' });
    onTestFinished(async () => {
      await sandbox.close();
      rmSync(directory, { recursive: true, maxRetries: 5 });
    });
    const run = async (command: string): Promise<string> => {
      const { status, output } = await sandbox.run(command);
      expect(status, `${command}\n${output}`).toBe(0);
      return output;
    };
    await run('SUPPRESSIONS_ENABLED=true npm start --ignore-scripts > screen 2>&1 &');
    const screen = await sandbox.until('cat screen', /^Dashboard: /m);
    const nodes = screen.match(/(?<=smtp-\d +smtp +)\S+/g)!;
    expect(nodes).toHaveLength(3);
    await run(blockWith(LISTS_PAGE, 'LISTS_SECRET_FILE').trim());
    await runListsPage({ run, until: sandbox.until.bind(sandbox) }, nodes, 'data/mailbox');
    // runListsPage() has removed the login that the examples name.
    await run(blockWith(LISTS_PAGE, 'logins add').trim());
    for (const command of blockWith(LISTS_PAGE, 'suppressions add').trim().split('\n'))
      await run(command);
    expect(await run('helios-cli smtp suppressions remove --all')).toContain('Removed 1 ');
  },
);
