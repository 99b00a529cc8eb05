// Reads the payloads of queued messages up to their bodies.

import { DATA_BYTES_MAX } from '../../client/jobs/job.js';
import type { QueueView } from '../../client/jobs/queue-view.js';
import type { MailPayload } from './queue.js';

export type PayloadSource = Pick<QueueView, 'beginnings' | 'outlines'>;

/** Size of the payload prefix that is read first. It nearly always contains the envelope. */
const ENVELOPE_BYTES = 2_048;

/** Null for a message that is damaged or has left the queue. */
export async function readPayloads(
  source: PayloadSource,
  jobs: readonly { readonly id: string }[],
): Promise<(MailPayload | null)[]> {
  const ids = jobs.map(({ id }) => id);
  const texts = await source.beginnings(ids, ENVELOPE_BYTES);
  return Promise.all(
    texts.map(async (text, at) => {
      const found = parsePayloadPrefix(text);
      if (found !== undefined || Buffer.byteLength(text) < ENVELOPE_BYTES) return found ?? null;
      const [whole = ''] = await source.beginnings([ids[at]!], DATA_BYTES_MAX);
      return parsePayloadPrefix(whole) ?? null;
    }),
  );
}

/** Omits the messages that have left the queue meanwhile, which would look damaged. */
export async function withPayloads<T extends { readonly id: string }>(
  source: PayloadSource,
  jobs: readonly T[],
): Promise<{ jobs: T[]; contents: (MailPayload | null)[] }> {
  const contents = await readPayloads(source, jobs);
  const gone = new Set(jobs.filter((_, at) => contents[at] === null).map(({ id }) => id));
  for (const { id } of await source.outlines([...gone])) gone.delete(id);
  const isQueued = (_: unknown, at: number): boolean => !gone.has(jobs[at]!.id);
  return { jobs: jobs.filter(isQueued), contents: contents.filter(isQueued) };
}

/** Parses a payload up to its body. Undefined if the text is cut short or is not a mail job. */
function parsePayloadPrefix(text: string): MailPayload | undefined {
  // This cannot match inside a JSON string, where the quotes would be escaped.
  const end = /,"(body|headers)":/.exec(text);
  if (end === null) return undefined;
  try {
    const content = JSON.parse(
      text.slice(0, end.index) + (end[1] === 'body' ? '}' : ''),
    ) as MailPayload;
    return typeof content.facts?.envelope === 'object' ? content : undefined;
  } catch {
    return undefined;
  }
}
