// Where Helios differs from Valkey in a bad state, and why. None of these differences repeats or
// half-applies a write, or loses one that was acknowledged.

import { type BadState, isImported, isPause, type Request, type Step } from './scenario.js';

/** One request with both replies. Errors appear as their codes. */
export interface Exchange {
  readonly state: BadState;
  readonly request: Request;
  readonly valkey: string;
  readonly helios: string;
}

/** One step, with the state in which it happens. */
export interface Turn {
  readonly state: BadState;
  readonly step: Step;
  /** The requests that the step sends, after those that still wait. */
  readonly unanswered: readonly Request[];
}

interface AcceptedDifference<Subject> {
  readonly reason: string;
  applies(subject: Subject): boolean;
}

const BLOCKING = ['BLPOP', 'BLMOVE', 'BZPOPMIN', 'XREADGROUP', 'XREAD'];

function isOneOf(names: readonly string[], { args }: Request): boolean {
  return names.includes(args[0]!);
}

function runsScript(request: Request): boolean {
  return [request, ...(request.inner ?? [])].some((each) => isOneOf(['EVAL'], each));
}

function hasShebang({ args }: Request): boolean {
  return args[0] === 'EVAL' && args[1]!.startsWith('#!');
}

function blocks(request: Request): boolean {
  return !request.isQueued && isOneOf(BLOCKING, request);
}

function isHeldByPause(state: BadState, { writes }: Request): boolean {
  return isPause(state) && (state === 'all paused' || writes.length > 0);
}

function isOfConsumer(request: Request): boolean {
  const { inner = [] } = request;
  if (isOneOf(['EVAL'], request)) return inner.some(({ args }) => args.includes('EX'));
  return isOneOf(['LMOVE', 'BLMOVE'], request) || inner.some(isOfConsumer);
}

/** Only the reply differs. The comparison continues, and includes the data. */
export const ACCEPTED_REPLIES: readonly AcceptedDifference<Exchange>[] = [
  {
    reason:
      'Only running a script shows whether it writes an imported key. If it does, Helios undoes ' +
      'the script with its transaction, and reports that even if the script catches the error.',
    applies: ({ state, request, valkey, helios }) =>
      runsScript(request) &&
      isImported(state, request) &&
      valkey.includes('-READONLY') &&
      helios === (isOneOf(['EXEC'], request) ? '-EXECABORT' : '-READONLY'),
  },
];

/** From such a step on, the servers may go different ways. */
export const ACCEPTED_TURNS: readonly AcceptedDifference<Turn>[] = [
  {
    reason:
      'Only consumers can make room, so a full store admits their calls: a plain LMOVE, the commands of ' +
      'stream groups, and in a script the renewal of a lock and the progress of a job.',
    applies: ({ state, unanswered }) => state === 'full' && unanswered.some(isOfConsumer),
  },
  {
    reason:
      'A full store refuses to queue a script, which it might have to refuse after the earlier ' +
      'commands of the transaction. Valkey applies such a transaction in part.',
    applies: ({ state, unanswered }) =>
      state === 'full' && unanswered.some((each) => each.isQueued && runsScript(each)),
  },
  {
    reason:
      'The flags of a script do not tell whether it writes an imported key, so Helios queues it. ' +
      'If it then writes one, EXEC fails as a whole.',
    applies: ({ state, unanswered }) =>
      unanswered.some((each) => each.isQueued && hasShebang(each) && isImported(state, each)),
  },
  {
    reason:
      'A blocking pop that already waits when an import begins gets READONLY once its key has ' +
      'data. It takes nothing.',
    applies: ({ state, step, unanswered }) =>
      step.kind === 'begin' && unanswered.some((each) => isImported(state, each)),
  },
  {
    reason:
      'A client that disconnects right after a blocking call is treated as blocked, even if there ' +
      'is data. The call takes nothing and later commands do not run. Valkey loses the element.',
    applies: ({ state, step }) =>
      step.kind === 'send' &&
      step.leaves !== undefined &&
      step.requests.some((each) => blocks(each) && !isHeldByPause(state, each)),
  },
];
