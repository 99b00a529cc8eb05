// Handles job payloads as raw JSON, because parsing them would round large numbers.

/** A payload exactly as the user typed it. */
export class RawPayload {
  readonly text: string;

  /** Throws if `text` is not valid JSON. */
  constructor(text: string) {
    try {
      JSON.parse(text);
    } catch (error) {
      const place = /line \d+ column \d+/.exec(String(error));
      const example = 'expected JSON, such as {"id": 1} or "text"';
      throw new Error(`payload: ${example}${place ? `; see ${place[0]}` : ''}`);
    }
    this.text = text;
  }
}

/** Serializes a request body, embedding a raw payload verbatim. */
export function serializeBody(fields: object): string {
  const { payload, ...others } = fields as { readonly payload?: unknown };
  if (!(payload instanceof RawPayload)) return JSON.stringify(fields);
  return `${JSON.stringify(others).slice(0, -1)},"payload":${payload.text}}`.replace('{,', '{');
}

/** Matches the text that precedes the payload in a job response. */
const PAYLOAD_PREFIX = /"enqueued_at":\d+,"payload":/;

/** Extracts a job's raw payload, pretty-printed if that is lossless. */
export function extractPayload(job: string): string {
  const before = PAYLOAD_PREFIX.exec(job);
  if (before === null) return job;
  const text = job
    .slice(before.index + before[0].length)
    .trimEnd()
    .slice(0, -1);
  const value: unknown = JSON.parse(text);
  return JSON.stringify(value) === text ? JSON.stringify(value, null, 2) : text;
}
