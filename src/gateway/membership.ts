// Runs membership changes as ordinary commands, so that they get the same checks and audit entries.

import { HttpError } from '../platform/http/http.js';
import { ReplyError } from '../store/resp/pipeline.js';
import type { DataClient } from './data-client.js';
import { withHttpAdvice } from './http-errors.js';

/** Returns the command's reply. A refusal becomes 409, since it depends on the cluster's state. */
export async function changeMembers(
  data: DataClient,
  command: string,
  ...args: readonly string[]
): Promise<string> {
  try {
    return String(await data.call(command, ...args));
  } catch (error) {
    if (!(error instanceof ReplyError) || error.code !== 'ERR') throw error;
    throw new HttpError(409, withHttpAdvice(error.message.replace(/^ERR /, '')));
  }
}
