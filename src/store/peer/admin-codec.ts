// Administrative requests: a member forwards a command (add or remove a member, transfer
// leadership) to the leader, which returns the outcome.
//
//   adminRequest    JSON {id, words, again?}, with a CRC
//   adminResponse   JSON {id, outcome, text, moved?}, with a CRC
//
// `id` is chosen by the sender and new for each request.

import { crcJsonFrame, openCrcJson } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface AdminRequest {
  readonly id: number;
  readonly words: readonly string[];
  /**
   * Marks a retry. An earlier leader may have executed the request, so it succeeds if its effect is
   * already present.
   */
  readonly again?: boolean;
}

/** `refused`: not done, and `text` says why and what to do. `unknown`: may or may not be done. */
export interface AdminOutcome {
  readonly outcome: 'done' | 'refused' | 'unknown';
  readonly text: string;
  /** The responder is not the leader; retry on the current leader. */
  readonly moved?: boolean;
}

export interface AdminResponse extends AdminOutcome {
  readonly id: number;
}

const REQUEST_WORDS_MAX = 8;
const WORD_LENGTH_MAX = 1024;
const OUTCOMES: readonly unknown[] = ['done', 'refused', 'unknown'];

export function encodeAdminRequest(request: AdminRequest): Buffer {
  return crcJsonFrame(FrameKind.adminRequest, request);
}

export function encodeAdminResponse(response: AdminResponse): Buffer {
  return crcJsonFrame(FrameKind.adminResponse, response);
}

export function decodeAdminRequest(body: Buffer): AdminRequest | string {
  const fields = openCrcJson('administrative request', body);
  if (typeof fields === 'string') return fields;
  const { id, words, again } = fields;
  const isValid = isRequestId(id) && Array.isArray(words) && validateAdminArgs(words) === null;
  if (!isValid) return 'malformed administrative request';
  return { id: id as number, words, again: again === true };
}

/**
 * Returns why peers would reject these arguments, or null. Check operator input with this before
 * forwarding it, because a malformed request closes the link.
 */
export function validateAdminArgs(words: readonly unknown[]): string | null {
  if (words.length > REQUEST_WORDS_MAX)
    return `expected at most ${REQUEST_WORDS_MAX - 1} arguments`;
  const fits = words.every((word) => typeof word === 'string' && word.length <= WORD_LENGTH_MAX);
  return fits ? null : `an argument has more than ${WORD_LENGTH_MAX} characters`;
}

export function decodeAdminResponse(body: Buffer): AdminResponse | string {
  const fields = openCrcJson('administrative response', body);
  if (typeof fields === 'string') return fields;
  const { id, outcome, text, moved } = fields;
  if (!isRequestId(id) || !OUTCOMES.includes(outcome) || typeof text !== 'string') {
    return 'malformed administrative response';
  }
  return {
    id: id as number,
    outcome: outcome as AdminOutcome['outcome'],
    text,
    moved: moved === true,
  };
}

function isRequestId(id: unknown): boolean {
  return Number.isSafeInteger(id) && (id as number) > 0;
}
