// The gateway's routes for the mail history API (mail/history/history-api.ts).

import { z } from 'zod';
import { type Route, route } from '../../gateway/route.js';
import {
  hoursField,
  loginField,
  searchFields,
  searchHistory,
  showHistory,
} from '../history/history-api.js';
import { namespace, refusedLogin } from './fields.js';
import { readQueue } from './queue-listings.js';

const readSpec = { method: 'GET', permission: 'hget' } as const;

export const historyRoutes: readonly Route[] = [
  route(
    {
      ...readSpec,
      path: '/v1/mail/history',
      summary: 'Searches the mail history, newest first',
      input: z.object({ namespace, ...searchFields }),
    },
    async (call) => searchHistory((await readQueue(call)).history, call.input),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/mail/history/{id}',
      summary: 'Returns the timeline of a message',
      input: z.object({ id: z.string(), namespace, login: loginField }),
    },
    async (call) => showHistory((await readQueue(call)).history, call.input),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/mail/activity',
      summary: 'Counts accepted, delivered, deferred, bounced and expired recipients over time',
      input: z.object({ namespace, hours: hoursField, login: refusedLogin }),
    },
    async (call) => (await readQueue(call)).history.counts(call.input.hours),
  ),
];
