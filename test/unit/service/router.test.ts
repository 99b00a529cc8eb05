// The router reads each path segment as the text that the client meant.

import { expect, it } from 'vitest';
import { Router } from '../../../src/service/router.js';

const router = new Router([{ method: 'DELETE', path: '/kv/{key}' }]);

it.each([
  ['a#b', 'a#b'],
  ['a;b', 'a;b'],
  ['a%2Fb', 'a/b'],
  ['100%25', '100%'],
  ['a%2523', 'a%23'],
])('reads the path segment %s as the key %s', async (segment, key) => {
  expect((await router.find('DELETE', `/kv/${segment}`)).fields).toEqual({ key });
});

it.each(['100%', '%zz', '%FF'])('names the invalid percent-encoding of %s', async (segment) => {
  await expect(router.find('DELETE', `/kv/${segment}`)).rejects.toMatchObject({ status: 400 });
});
