// `npm run tool -- releases`: builds the released versions that are not in the cache yet.

import { builtRelease, RELEASES } from '../../harness/releases.js';

for (const release of RELEASES) console.log(`${release}: ${builtRelease(release)}`);
