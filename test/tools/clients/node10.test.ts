// Checks TypeScript programs that use `node10` module resolution, which newer compilers lack.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { compileExamples, installPackage } from '../../harness/package.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

it('library types resolve with node10 module resolution', async () => {
  const directory = temporaryDirectory();
  installPackage(directory);
  const compiler = join(REPOSITORY, 'test/tools/clients/node_modules/typescript/bin/tsc');
  const compiled = compileExamples(compiler, directory, ['esnext', 'node10']);
  await expect(compiled).resolves.toBeUndefined();
  rmSync(directory, { recursive: true });
});
