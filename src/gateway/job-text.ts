// Jobs in answers, as JSON with the payload that their sender wrote.

import type { Job } from '../client/jobs/jobs.js';
import { jsonText, type Response } from '../service/response.js';

/** `fields`: all but the payload. */
export function jobText(fields: object, { payloadText }: Pick<Job, 'payloadText'>): string {
  return `${JSON.stringify(fields).slice(0, -1)},"payload":${payloadText}}`;
}

export function jobsAnswer(jobs: readonly string[]): Response {
  return jsonText(200, `{"jobs":[${jobs.join(',')}]}`);
}
