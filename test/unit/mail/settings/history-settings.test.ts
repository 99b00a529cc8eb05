// Validation of history.webhooks.

import { expect, it } from 'vitest';
import { mailConfigOf } from '../../../harness/settings.js';

const KEY = Buffer.alloc(32, 'key').toString('base64');
const HOOK = `url: "https://app.test/hook?a=b", secret: "whsec_${KEY}"`;

it('reads a webhook', () => {
  const yaml = `history: { webhooks: [{ ${HOOK}, events: "mail.bounced, deleted" }] }`;
  expect(mailConfigOf(yaml).webhooks).toEqual([
    { url: 'https://app.test/hook?a=b', key: KEY, events: ['bounced', 'deleted'] },
  ]);
});

it.each([
  ['has no secret', '[{ url: "https://app.test" }]'],
  ['secret is not 24 to 64 bytes', `[{ url: "https://app.test", secret: "${KEY}!" }]`],
  ['url is not an http', `[{ url: "ftp://app.test", secret: "${KEY}" }]`],
  ['without a login', `[{ url: "https://a:b@app.test", secret: "${KEY}" }]`],
  ['events is not', `[{ ${HOOK}, events: opened }]`],
  ['has an empty login', `[{ ${HOOK}, login: "" }]`],
  ['login', `[{ ${HOOK}, login: }]`],
  ['has a URL twice', `[{ ${HOOK} }, { ${HOOK} }]`],
  ['expected history.enabled: true', `[{ ${HOOK} }], enabled: false`],
])('reports "%s" without quoting the secret', (problem, webhooks) => {
  const load = () => mailConfigOf(`history: { webhooks: ${webhooks} }`);
  expect(load).toThrow(problem);
  expect(load).not.toThrow(KEY.slice(0, 12));
});

it('lets a webhook replace bounces only for the logins that it receives', () => {
  const load = (login: string) => () =>
    mailConfigOf(`history: { webhooks: [{ ${HOOK}, login: Shop }] }
bounces: { webhook_logins: [${login}] }`);
  expect(load('shop')).not.toThrow();
  expect(load('news')).toThrow('does not filter out this mail');
});

it('needs no webhook in the settings if the logins can have their own, and refuses * otherwise', () => {
  const bounces = 'bounces: { webhook_logins: ["*", shop] }';
  expect(() => mailConfigOf(`${bounces}\nlists: { secret: ${'s'.repeat(32)} }`)).not.toThrow();
  expect(() => mailConfigOf(`${bounces}\nhistory: { webhooks: [{ ${HOOK} }] }`)).toThrow(
    'expected lists.secret',
  );
});
