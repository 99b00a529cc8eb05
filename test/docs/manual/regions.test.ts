// Runs the commands of the multi-region page in their order, and checks what the page promises.

import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsOf } from '../../harness/manual.js';
import { hasPrograms } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { Sandbox, sandboxUnavailableReason } from './sandbox.js';

type Condition = readonly [command: string, output: RegExp];

interface Step {
  /** What a reader would wait for before typing the command. */
  readonly before?: readonly Condition[];
  readonly prints?: RegExp;
  readonly after?: readonly Condition[];
}

/** Keyed by a substring of the command. */
const STEPS: Readonly<Record<string, Step>> = {
  'SET order:1': {
    before: [['redis-cli -p 6379 INFO raft', /raft_state:Leader/]],
    prints: /^OK$/m,
  },
  'GET order:1': { prints: /^paid$/m, after: [['redis-cli -p 6381 SET order:1 sent', /^OK$/m]] },
  '6411 status': {
    before: [
      ['redis-cli -p 6411 SET order:2 paid', /^OK$/m],
      ['redis-cli -p 6421 GET order:2', /^paid$/m],
      ['redis-cli -p 6421 INFO raft', /raft_state:Learner/],
    ],
    prints: /dr-1/,
  },
  'recover dr-1': {
    prints: /dr-1 goes on alone .* s old.* Lost members: main-1, main-2, main-3/,
    after: [['redis-cli -p 6421 APPEND order:2 -sent', /^9$/m]],
  },
  'demote dr-1': {
    before: [['redis-cli -p 6421 INFO raft', /raft_leader:main-.*raft_voters:4.*change:none/s]],
    after: [
      ['redis-cli -p 6421 INFO raft', /raft_state:Learner/],
      ['redis-cli -p 6412 GET order:2', /^paid-sent$/m],
    ],
  },
};

const canRun = hasPrograms('redis-cli', 'openssl') && sandboxUnavailableReason() === null;

it.skipIf(!canRun)(
  'both multi-region layouts fail over with the commands in regions.md',
  async () => {
    const directory = temporaryDirectory();
    symlinkSync(join(REPOSITORY, 'bin'), join(directory, 'bin'));
    const sandbox = new Sandbox(directory);
    onTestFinished(async () => {
      await sandbox.close();
      rmSync(directory, { recursive: true, maxRetries: 5 });
    });
    const unused = new Map(Object.entries(STEPS));
    for (const command of commandsOf('docs/deploy/regions.md')) {
      const [part = '', step] = [...unused].find(([text]) => command.includes(text)) ?? [];
      unused.delete(part);
      for (const condition of step?.before ?? []) await sandbox.until(...condition);
      const { status, output } = await sandbox.run(command);
      expect(status, `${command}\n${output}`).toBe(0);
      if (step?.prints) expect(output, command).toMatch(step.prints);
      for (const condition of step?.after ?? []) await sandbox.until(...condition);
    }
    expect([...unused.keys()]).toEqual([]);
  },
  300_000,
);
