// Reads values from the INFO and CONFIG GET replies of the source and the target.

import type { InfoReply } from '../../base/protocol/info-reply.js';

/** The value in the reply to CONFIG GET for one parameter; null if there is none. */
export function configText(reply: unknown): string | null {
  const value: unknown = Object.values(reply ?? []).at(-1);
  return value === undefined ? null : String(value);
}

/** The value in the reply to CONFIG GET for one numeric parameter; null if there is none. */
export function configNumber(reply: unknown): number | null {
  const text = configText(reply);
  return text === null ? null : Number(text);
}

/** The server's clock in Unix ms, or the local clock if INFO does not report it. */
export function serverTime({ server_time_usec }: InfoReply): number {
  return server_time_usec === undefined ? Date.now() : Math.ceil(Number(server_time_usec) / 1000);
}
