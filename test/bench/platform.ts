// `npm run bench -- --only platform`: what any server in Node can reach here at most, with the same
// load as in the rows `reads` and `writes`.

import type { Bench, Figure } from './figure.js';
import { bareServer, redis } from './targets.js';
import { compare, GET, SET } from './throughput.js';

export async function* platform(bench: Bench): AsyncGenerator<Figure> {
  const member = await bareServer('--member');
  yield* compare(bench, GET, { target: await redis() }, [
    { what: 'GET', target: await bareServer() },
    {
      what: 'GET, each turn confirmed by another',
      target: await bareServer(`--ask=${member.port}`),
    },
  ]);
  const durable = { target: await redis('--appendonly', 'yes', '--appendfsync', 'always') };
  yield* compare(bench, SET, durable, [
    { what: 'SET, each turn synced', target: await bareServer('--log') },
  ]);
}
