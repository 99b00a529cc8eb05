// `npm run tool -- releases`: builds the previous release, unless it is in the cache.

import { builtRelease, PREVIOUS_RELEASE } from '../../harness/releases.js';

console.log(`${PREVIOUS_RELEASE}: ${builtRelease(PREVIOUS_RELEASE)}`);
