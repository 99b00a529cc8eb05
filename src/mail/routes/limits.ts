// Routes that show and reset what a client, user or key has used of a rate limit.

import { z } from 'zod';
import { type Call, type Route, route } from '../../gateway/route.js';
import { HttpError } from '../../platform/http/http.js';
import { LimitUsages, resetActionText, UsageQueryError } from '../limits/usage.js';
import { namespace } from './fields.js';

const input = z.object({
  name: z.string().min(1).describe('The name of a mail limit or a RateLimiter'),
  key: z.string().describe('The client address, user, domain or key'),
  by: z.string().optional().describe('Only the limits that count by this, such as user'),
  rule: z.string().optional().describe('Only this rule, exactly as the usage names it'),
  source: z.enum(['mail', 'app']).optional().describe('Only mail limits, or only a RateLimiter'),
  prefix: z.string().optional().describe('The prefix of the RateLimiter; helios: by default'),
  namespace,
});

function usages(call: Call<z.output<typeof input>>): LimitUsages {
  const { slots } = call.server.group.machine;
  return new LimitUsages(call.store(), () => slots.map !== null);
}

function throwAsHttpError(error: unknown): never {
  if (!(error instanceof UsageQueryError)) throw error;
  throw new HttpError(error.isMissing ? 404 : 400, error.message);
}

export const limitRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/limits/usage',
      permission: 'get',
      summary: 'Shows how much of a limit a client, user or key has used, and any lockout',
      input,
    },
    async (call) => ({ limits: await usages(call).show(call.input).catch(throwAsHttpError) }),
  ),
  route(
    {
      method: 'POST',
      path: '/v1/limits/reset',
      permission: 'del',
      summary: 'Clears the counters and lockouts of a client, user or key',
      audit: resetActionText,
      input,
    },
    (call) => usages(call).reset(call.input).catch(throwAsHttpError),
  ),
];
