// Routes for cron and interval schedules. The nodes run them, so no client has to stay connected.

import { z } from 'zod';
import { nextRunAt, serverSidePlan } from '../../client/jobs/schedule.js';
import type { ListedSlot } from '../../client/jobs/slots.js';
import { HttpError } from '../../platform/http/http.js';
import { pause } from '../../platform/time/deadline.js';
import { fieldOf } from '../../service/json-source.js';
import { jsonText } from '../../service/response.js';
import type { Schedule } from '../api-types.js';
import { jobText } from '../job-text.js';
import { type Route, route } from '../route.js';
import { SCHEDULES_PER_TURN } from '../scheduled-jobs.js';
import { JOB_BYTES_MAX, newJobSchema } from './jobs.js';

const queueSchema = z.string();
const writeSpec = { permission: 'evalsha' } as const;
const SCHEDULE_PATH = '/v1/queues/{queue}/schedules/{name}';

const scheduleSchema = newJobSchema.omit({ delay_ms: true, idempotency_key: true }).extend({
  queue: queueSchema,
  name: z.string(),
  cron: z.string().optional().describe('minute hour day month weekday'),
  time_zone: z.string().optional().describe('Such as Europe/Berlin; UTC by default'),
  every_ms: z.int().optional().describe('Interval between runs, instead of cron'),
  missed: z
    .enum(['latest', 'all', 'skip'])
    .optional()
    .describe('Which missed runs are added after downtime; latest by default'),
  overlap: z
    .enum(['allow', 'skip'])
    .optional()
    .describe('Whether a run is added while the previous job is unfinished; allow by default'),
});

function scheduleText(slot: ListedSlot, now: number): string {
  const { name, plan, last, lastRun = last } = slot;
  const { cron, timeZone: time_zone, everyMs: every_ms, missed, overlap, job } = plan;
  const times = {
    cron,
    time_zone,
    every_ms,
    missed,
    overlap,
    last_at: lastRun,
    next_at: nextRunAt(slot, now),
  };
  if (job === undefined) return JSON.stringify({ name, ...times } satisfies Schedule);
  const { payloadText, attempts: max_retries, keepResult: keep_result, ...more } = job;
  return jobText({ name, ...times, ...more, max_retries, keep_result }, { payloadText });
}

export const scheduleRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/queues/{queue}/schedules',
      permission: 'hget',
      summary: 'Lists schedules; a schedule without a payload belongs to a library client',
      input: z.object({ queue: queueSchema }),
    },
    async ({ caller, input, services, server }) => {
      const all = await services.queues.of(caller!, input.queue, 'read').slots.all();
      const now = server.group.now();
      const texts: string[] = [];
      for (const slot of all) {
        texts.push(scheduleText(slot, now));
        if (texts.length % SCHEDULES_PER_TURN === 0) await pause(server.clock, 0);
      }
      return jsonText(200, `{"schedules":[${texts.join(',')}]}`);
    },
  ),
  route(
    {
      ...writeSpec,
      method: 'PUT',
      path: SCHEDULE_PATH,
      summary: 'Creates or replaces a schedule',
      audit: ({ queue, name }) => `set schedule ${queue} ${name}`,
      bodyMax: JOB_BYTES_MAX,
      input: scheduleSchema,
    },
    async ({ caller, input, services, text }) => {
      const { name, cron, time_zone: timeZone, every_ms: everyMs, missed, overlap } = input;
      const { headers, priority, group, max_retries: tries, keep_result: keepResult } = input;
      const to = services.queues.of(caller!, input.queue, 'write');
      const payloadText = fieldOf(text, 'payload')!;
      const job = { payloadText, headers: headers ?? {}, priority, group, keepResult };
      const times = { cron, timeZone, everyMs, missed, overlap };
      await to.slots.keep(
        name,
        serverSidePlan(name, times, { ...job, attempts: Math.max(1, tries) }),
      );
      return { success: true };
    },
  ),
  route(
    {
      ...writeSpec,
      method: 'DELETE',
      path: SCHEDULE_PATH,
      summary: 'Deletes a schedule',
      audit: ({ queue, name }) => `delete schedule ${queue} ${name}`,
      input: z.object({ queue: queueSchema, name: z.string() }),
    },
    async ({ caller, input, services }) => {
      const { slots } = services.queues.of(caller!, input.queue, 'write');
      if (await slots.forget(input.name)) return { success: true };
      throw new HttpError(404, `there is no schedule ${input.name}; it may have been deleted`);
    },
  ),
];
