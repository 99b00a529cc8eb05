// The store's mail routes either filter by `login` or refuse it.

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startAlone } from '../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../harness/http-api.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { ListsRig } from './smtp/lists-rig.js';
import { removeStore, urlOf } from './smtp/store.js';

it('shows a login only its own record and overrides, and refuses shared figures', async () => {
  const store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  onTestFinished(() => removeStore(store));
  const rig = await ListsRig.open(urlOf(store));
  await rig.node({ limits: [{ name: 'quota', of: 'messages', by: 'user', max: 9, per: '1h' }] });
  for (const name of ['Shop', 'shop2']) {
    await rig.smtp(`logins add ${name} --senders *`);
    await rig.smtp(`set-limit quota ${name} 500`);
  }
  const gateway = `127.0.0.1:${httpPort(store)}`;
  const get = (path: string) => fetch(`http://${gateway}/v1/mail/${path}`);
  expect(await (await get('logins?login=SHOP')).json()).toMatchObject({
    items: [{ name: 'Shop' }],
  });
  expect(await (await get('overrides?login=SHOP')).json()).toMatchObject({
    overrides: [{ target: expect.stringMatching(/^shop$/i) }],
  });
  for (const path of ['activity', 'destinations', 'domains', 'nodes']) {
    expect((await get(path)).status).toBe(200);
    const refused = await get(`${path}?login=shop`);
    expect(refused.status).toBe(400);
    expect(await refused.text()).toContain('covers all logins');
  }
});
