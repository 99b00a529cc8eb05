// Serializes jobs for responses, preserving the JSON text of each payload.

import type { Job } from '../client/jobs/jobs.js';
import { jsonText, type Response } from '../service/response.js';

/** `fields` holds everything except the payload. */
export function jobText(fields: object, { payloadText }: Pick<Job, 'payloadText'>): string {
  return `${JSON.stringify(fields).slice(0, -1)},"payload":${payloadText}}`;
}

export function jobsResponse(jobs: readonly string[]): Response {
  return jsonText(200, `{"jobs":[${jobs.join(',')}]}`);
}
