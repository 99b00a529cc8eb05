// `npm run tool -- interfaces VERSION` records the public interfaces of a release in
// fixtures/interfaces.txt. Given the directory of a built checkout, it prints them instead.

import { resolve } from 'node:path';
import { builtRelease, RELEASES } from '../../harness/releases.js';
import { listInterfaces } from './list.js';
import { recordList } from './released-lists.js';

const [subject = '.'] = process.argv.slice(2);
const release = RELEASES.find((each) => each === subject);
if (release === undefined) console.log((await listInterfaces(resolve(subject))).join('\n'));
else recordList(release, await listInterfaces(builtRelease(release)));
process.exit(0);
