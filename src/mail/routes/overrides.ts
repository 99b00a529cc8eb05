// Routes that override a mail limit for one user, domain or network.

import { z } from 'zod';
import { actionText } from '../../base/reports/audit-text.js';
import { type Route, route } from '../../gateway/route.js';
import {
  configuredLimits,
  overridesOfLogin,
  removeOverride,
  setOverride,
} from '../admin/overrides.js';
import { loginField } from '../history/history-api.js';
import { OverrideStore } from '../limits/override-store.js';
import { namespace, refusedLogin } from './fields.js';

const PATH = '/v1/mail/overrides';

const limit = z.string().trim().describe('The name of the limit');
const target = z.string().trim().describe('A login, @domain of logins, domain or network');
/** In the syntax of the `limits` setting. */
const quantity = z.union([z.string().trim(), z.number().transform(String)]);

export const overrideRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/mail/limits',
      permission: 'get',
      summary: 'Lists the mail limits that can be overridden',
      input: z.object({ namespace, login: refusedLogin }),
    },
    async (call) => ({
      limits: await configuredLimits(call.store(), call.input.namespace),
    }),
  ),
  route(
    {
      method: 'GET',
      path: PATH,
      permission: 'hgetall',
      summary: 'Lists the overrides of mail limits',
      input: z.object({
        namespace,
        login: loginField.describe('Only the overrides that name this login'),
      }),
    },
    async (call) => {
      const store = call.store();
      const { namespace: prefix, login } = call.input;
      if (login !== undefined) return { overrides: await overridesOfLogin(store, prefix, login) };
      return { overrides: await new OverrideStore(store, prefix).list() };
    },
  ),
  route(
    {
      method: 'PUT',
      path: PATH,
      permission: 'evalsha',
      summary: 'Adds or changes the override of a mail limit',
      audit: ({ limit: name, target: who, max, only_new: _, ...given }) =>
        actionText(`set limit override ${name} ${who} ${max}`, given),
      input: z.object({
        limit,
        target,
        max: quantity.describe('A number, a size, or unlimited'),
        per: z.string().trim().optional().describe('The period; that of the limit by default'),
        burst: quantity.optional().describe('The size of a token bucket; max by default'),
        only_new: z.boolean().default(false).describe('Refuses to replace an override'),
        namespace,
      }),
    },
    (call) => {
      const { namespace: prefix, only_new: onlyNew, ...override } = call.input;
      return setOverride(call.store(), prefix, override, { onlyNew });
    },
  ),
  route(
    {
      method: 'DELETE',
      path: PATH,
      permission: 'evalsha',
      summary: 'Removes the override of a mail limit',
      audit: ({ limit: name, target: who, ...given }) =>
        actionText(`delete limit override ${name} ${who}`, given),
      input: z.object({ limit, target, namespace }),
    },
    (call) => {
      const { namespace: prefix, limit: name, target: who } = call.input;
      return removeOverride(call.store(), prefix, name, who);
    },
  ),
];
