// Interprets the error replies of Helios, Redis and Valkey. Inside a process, errors have types or
// codes. A reply has only its text, and this is the one file that knows what the texts mean.
//
// Each function takes an Error whose message is the reply, or the reply itself without its `-`.

import { reasonOf } from '../errors.js';

/**
 * - `not-executed`: the command had no effect, and may succeed later or on another node.
 * - `unknown`: the command may have been executed, so only an idempotent one may be repeated.
 * - `permanent`: the command fails again until the request, the data or the setup changes. This
 *   includes redirections and a full store. A script may have written before it failed.
 */
export type ReplyClass = 'not-executed' | 'unknown' | 'permanent';

const NOT_EXECUTED_CODES = [
  'BUSY',
  'CLUSTERDOWN',
  'LOADING',
  'MASTERDOWN',
  'NOREPLICAS',
  'READONLY',
  'TRYAGAIN',
] as const;
const UNKNOWN_OUTCOME_CODES = ['UNKNOWN', 'CLOSED'] as const;

/** The element type for the retry set of a caller whose commands must not run twice. */
export type NotExecutedCode = (typeof NOT_EXECUTED_CODES)[number];

/** The codes on which callers branch. */
export type ErrorCode =
  | NotExecutedCode
  | (typeof UNKNOWN_OUTCOME_CODES)[number]
  | 'BUSYKEY'
  | 'CROSSSLOT'
  | 'DENIED'
  | 'ERR'
  | 'IMPORTGONE'
  | 'IMPORTOFFSET'
  | 'MISCONF'
  | 'MOVED'
  | 'NOAUTH'
  | 'NOPERM'
  | 'NOSCRIPT'
  | 'OOM'
  | 'WRONGPASS'
  | 'WRONGTYPE';

/**
 * Phrases that identify an error reply of Helios. The node builds the reply from the phrase.
 * Released versions send and expect these words, so they cannot change.
 */
export const REPLY_PHRASES = {
  featureLevel: 'needs feature level',
  forceOverrides: 'add FORCE',
  removedMember: 'was removed from this cluster',
  removedNode: 'This node was removed from the cluster',
  discoverySecret: 'discovery secret',
} as const;

/** The first word of a reply. */
export function errorCodeOf(error: unknown): string {
  return reasonOf(error).split(' ', 1)[0]!;
}

export function hasErrorCode(error: unknown, ...codes: readonly ErrorCode[]): boolean {
  return (codes as readonly string[]).includes(errorCodeOf(error));
}

/** False for a failure of the connection. ioredis and the gateway both use this name. */
export function isErrorReply(error: unknown): error is Error {
  return error instanceof Error && error.name === 'ReplyError';
}

/**
 * For a client that marks its error replies only by a class, whose name a minifier changes. A reply
 * begins with a code in capitals. The errors of Node, some of which do too, have a `code` property.
 */
export function hasReplyText(error: unknown): error is Error {
  return error instanceof Error && !('code' in error) && /^[A-Z]{2,}$/.test(errorCodeOf(error));
}

/** A caller that retries fewer or other replies passes its own set to hasErrorCode(). */
export function classifyReply(error: unknown): ReplyClass {
  if (hasErrorCode(error, ...UNKNOWN_OUTCOME_CODES)) return 'unknown';
  const mayPass = hasErrorCode(error, ...NOT_EXECUTED_CODES) || isMemberDiskError(error);
  return mayPass ? 'not-executed' : 'permanent';
}

/** What an older server lacks. The match is not anchored, because callers may add context. */
function missingSupportOf(error: unknown): 'command' | 'subcommand' | 'feature-level' | null {
  const reason = reasonOf(error);
  if (/unknown command/i.test(reason)) return 'command';
  if (reason.includes('unknown subcommand')) return 'subcommand';
  return reason.includes(REPLY_PHRASES.featureLevel) ? 'feature-level' : null;
}

/** The server cannot run the request: it is Redis or Valkey, or a member runs an older Helios. */
export function isUnsupported(error: unknown): boolean {
  return missingSupportOf(error) !== null;
}

/** The node that replied lacks the whole command, whatever the other members run. */
export function isUnknownCommand(error: unknown): boolean {
  return missingSupportOf(error) === 'command';
}

/** One member cannot write to its disk at all. The other members may still work. */
export function isMemberDiskError(error: unknown): boolean {
  return /^(?:MISCONF The disk of this node|LOADING .* waiting for disk space) /.test(
    reasonOf(error),
  );
}

/** Redis 6.2 wraps the OOM error of a script in an ERR reply. */
export function isOutOfMemory(error: unknown): boolean {
  return hasErrorCode(error, 'OOM') || reasonOf(error).includes('-OOM command not allowed');
}

/** The store has refused a write for lack of memory or disk space. */
export function isStoreFull(error: unknown): boolean {
  return isOutOfMemory(error) || hasErrorCode(error, 'MISCONF');
}

/** A key has an unexpected type. Redis 6.2 wraps this error of a script too. */
export function isWrongTypeError(error: unknown): boolean {
  return reasonOf(error).includes('WRONGTYPE');
}

/** Servers before Redis 6 reply `ERR invalid password`. */
export function isLoginRejected(error: unknown): boolean {
  return /WRONGPASS|NOAUTH|invalid password/.test(reasonOf(error));
}

/** The node accepts no more clients. */
export function isOutOfConnections(error: unknown): boolean {
  return reasonOf(error).includes('max number of clients reached');
}

/** The option FORCE overrides this refusal. */
export function needsForce(error: unknown): boolean {
  return reasonOf(error).includes(REPLY_PHRASES.forceOverrides);
}

/** The node that replied was removed from its cluster. It closes the connection next. */
export function isFromRemovedNode(error: unknown): boolean {
  return reasonOf(error).includes(REPLY_PHRASES.removedNode);
}

/** RAFT.ADDPEER has refused a node that still has the data of a removed member. */
export function isRemovedMember(error: unknown): boolean {
  return reasonOf(error).includes(REPLY_PHRASES.removedMember);
}

/** For a discovery challenge: the node has another secret or none, or is in protected mode. */
export function isForeignNode(error: unknown): boolean {
  return hasErrorCode(error, 'DENIED') || reasonOf(error).includes(REPLY_PHRASES.discoverySecret);
}
