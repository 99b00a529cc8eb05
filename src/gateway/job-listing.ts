// Lists jobs with their payloads. A listing can be as large as the queue, so a long one is read and
// sent in pages, at the pace of the client.

import type { JobInfo, JobQueue } from '../client/jobs/jobs.js';
import { GET_ALL, type JobOutline, type JobState, type Range } from '../client/jobs/queue-view.js';
import { JSON_HEADERS } from '../platform/http/http.js';
import { Response } from '../service/response.js';
import type { ApiJob } from './api-types.js';
import { jobsResponse, jobText } from './job-text.js';

const PAGE_BYTES_MAX = 256 * 1024;

export function listedJobText(job: JobInfo): string {
  const { attempts, enqueuedAt, parts: _, payload: __, payloadText: ___, ...more } = job;
  return jobText({ ...more, max_retries: attempts, enqueued_at: enqueuedAt } satisfies ApiJob, job);
}

/** If a later page cannot be read, the connection is closed before the response is complete. */
export async function listJobs(
  { admin }: JobQueue,
  place: JobState,
  range: Range,
): Promise<Response> {
  const read = async (ids: readonly string[]): Promise<string[]> =>
    (await admin[GET_ALL](ids)).filter((job) => job.place === place).map(listedJobText);
  const pages = pagesOf(await admin.outlines(await admin.ids(place, range)));
  if (pages.length === 1) return jobsResponse(await read(pages[0]!));
  async function* parts(): AsyncGenerator<string> {
    yield '{"jobs":[';
    let separator = '';
    for (const page of pages) {
      const texts = await read(page);
      if (texts.length === 0) continue;
      yield separator + texts.join(',');
      separator = ',';
    }
    yield ']}\n';
  }
  return new Response(200, parts(), JSON_HEADERS);
}

/** Groups the IDs into at least one page. */
function pagesOf(jobs: readonly JobOutline[]): string[][] {
  const pages: string[][] = [[]];
  let bytes = 0;
  for (const { id, size } of jobs) {
    if (bytes > 0 && bytes + size > PAGE_BYTES_MAX) {
      pages.push([]);
      bytes = 0;
    }
    pages.at(-1)!.push(id);
    bytes += size;
  }
  return pages;
}
