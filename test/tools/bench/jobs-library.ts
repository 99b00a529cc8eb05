// The jobs library of the measured build. Its Lua scripts are part of the store's cost.

import { createRequire } from 'node:module';
import type * as Jobs from '../../../src/client/jobs/jobs.js';
import { BUILD_UNDER_TEST } from '../../harness/daemon.js';
import { jobsLibraryOf } from '../../harness/releases.js';

export function jobsLibrary(): typeof Jobs {
  return createRequire(import.meta.url)(jobsLibraryOf(BUILD_UNDER_TEST));
}
