// An SMTP node's routes that change logins and domains. They are here, and not in the store's API,
// because they need lists.secret. list-api.ts authenticates their callers.

import { z } from 'zod';
import { RefusedChangeError } from '../../base/refused-change.js';
import { actionText } from '../../base/reports/audit-text.js';
import { pluralize } from '../../base/text/quantities.js';
import { parseDuration } from '../../config/duration.js';
import type { Routable } from '../../service/router.js';
import { addDomain, checkDomain, removeDomain, rotateKey } from '../admin/domains.js';
import type { SealedAccess } from '../admin/list-access.js';
import { removeWebhook, setWebhook, testWebhook } from '../admin/login-webhooks.js';
import {
  addLogin,
  disableLogin,
  enableLogin,
  purgeRemovedLogin,
  removeAndPurgeLogin,
  removeLogin,
  rotatePassword,
  setSenders,
} from '../admin/logins.js';
import { PURGE_REMAINS } from '../admin/purge.js';
import { DMARC_POLICIES } from '../lists/dns-records.js';
import type { SharedLists } from '../lists/shared-lists.js';

type Named<Shape extends z.ZodRawShape> = z.output<z.ZodObject<Shape>> & { readonly name: string };

export interface ListRoute extends Routable {
  readonly input: z.ZodType<{ readonly name: string }>;
  /** Describes the change for the audit log, in the words of helios-cli. */
  readonly action: (input: { readonly name: string }) => string;
  readonly run: (access: SealedAccess, input: never, lists: SharedLists) => Promise<unknown>;
}

function listRoute<Shape extends z.ZodRawShape>(
  request: string,
  action: string,
  shape: Shape,
  run: (access: SealedAccess, input: Named<Shape>, lists: SharedLists) => Promise<unknown>,
): ListRoute {
  const [method = '', path = ''] = request.split(' ');
  return {
    method,
    path,
    input: z.strictObject({ ...(shape as object), name: z.string().trim() }),
    // A key is secret, and the URL of a webhook may contain a token.
    action: ({ name, ...given }) =>
      actionText(`${action} ${name}`, { ...given, key: 'key' in given, url: undefined }),
    run,
  };
}

const senders = z.union([z.string().transform((text) => [text]), z.array(z.string())], {
  error: 'expected addresses and domains, or "any"',
});
const flag = z.boolean().default(false);

function overlapMs(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const ms = text === '0' ? 0 : parseDuration(text);
  if (ms !== null) return ms;
  throw new RefusedChangeError('invalid', `"${text}" is not a time; expected 0, 10m, 6h or 2d`);
}

export const LIST_ROUTES: readonly ListRoute[] = [
  listRoute('POST /logins', 'add mail login', { senders }, (access, input) =>
    addLogin(access, input.name, input.senders),
  ),
  listRoute(
    'PUT /logins/{name}/senders',
    'set senders of mail login',
    { senders },
    (access, input) => setSenders(access, input.name, input.senders),
  ),
  listRoute(
    'POST /logins/{name}/rotate',
    'rotate mail login',
    { overlap: z.string().optional() },
    (access, { name, overlap }) => rotatePassword(access, name, overlapMs(overlap)),
  ),
  listRoute(
    'POST /logins/{name}/disable',
    'disable mail login',
    { hold: flag, force: flag },
    async (access, { name, ...options }) => {
      const { failure, ...disabled } = await disableLogin(access, name, options);
      if (failure !== undefined) throw new RefusedChangeError('conflict', failure);
      if (!disabled.active) return disabled;
      const what = `${pluralize(disabled.active, 'message')} still in delivery; try again`;
      throw new RefusedChangeError('conflict', `${name} is disabled, but has ${what}`);
    },
  ),
  listRoute('POST /logins/{name}/enable', 'enable mail login', {}, async (access, { name }) => {
    await enableLogin(access, name);
    return { name };
  }),
  listRoute(
    'DELETE /logins/{name}',
    'remove mail login',
    { purge: flag },
    async (access, { name, purge }) => {
      if (purge)
        return { name, purged: await removeAndPurgeLogin(access, name), remains: PURGE_REMAINS };
      await removeLogin(access, name);
      return { name };
    },
  ),
  listRoute('POST /logins/{name}/purge', 'purge mail login', {}, async (access, { name }) => ({
    name,
    purged: await purgeRemovedLogin(access, name),
    remains: PURGE_REMAINS,
  })),
  listRoute(
    'PUT /logins/{name}/webhook',
    'set webhook of mail login',
    { url: z.string(), newSecret: flag },
    (access, { name, ...change }) => setWebhook(access, name, change),
  ),
  listRoute(
    'POST /logins/{name}/webhook/test',
    'test webhook of mail login',
    {},
    (access, { name }) => testWebhook(access, name),
  ),
  listRoute(
    'DELETE /logins/{name}/webhook',
    'remove webhook of mail login',
    {},
    (access, { name }) => removeWebhook(access, name),
  ),
  listRoute(
    'POST /domains',
    'add mail domain',
    {
      key: z.string().optional(),
      selector: z.string().optional(),
      dmarc: z.enum(DMARC_POLICIES).optional(),
    },
    (access, { name, ...options }, lists) =>
      addDomain(access, name, options, lists.createResolver()),
  ),
  listRoute('POST /domains/{name}/check', 'check mail domain', {}, (access, { name }, lists) =>
    checkDomain(access, name, lists),
  ),
  listRoute('POST /domains/{name}/rotate', 'rotate mail domain', {}, (access, { name }) =>
    rotateKey(access, name),
  ),
  listRoute('DELETE /domains/{name}', 'remove mail domain', {}, (access, { name }) =>
    removeDomain(access, name),
  ),
];
