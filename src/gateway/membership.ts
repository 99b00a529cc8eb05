// Changes of the members. They are the commands that operators use, so that the same rules and the
// same audit log hold.

import { HttpError } from '../platform/http.js';
import type { DataClient } from './data-client.js';
import { ReplyError } from './exchange.js';
import { withRemedies } from './remedies.js';

/**
 * Returns what the cluster says of the change. A refusal is 409: it depends on the state of the
 * members, and the text says what to do.
 */
export async function changeMembers(
  data: DataClient,
  command: string,
  ...args: readonly string[]
): Promise<string> {
  try {
    return String(await data.call(command, ...args));
  } catch (error) {
    if (!(error instanceof ReplyError) || error.code !== 'ERR') throw error;
    throw new HttpError(409, withRemedies(error.message.replace(/^ERR /, '')));
  }
}
