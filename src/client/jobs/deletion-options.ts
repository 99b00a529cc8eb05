// Checks the options of the calls that delete jobs. An unknown option throws if the caller may have
// meant it to spare jobs. Otherwise it causes a warning, because such calls have always worked.

import { types } from 'node:util';
import { kindOf, warnOfArgument, warnOfUnknownOption } from '../../base/options.js';
import { closestName, wordsOf } from '../../base/suggest.js';
import { invalidJobError } from './job.js';

/** What a call deletes if its unknown options are ignored. */
type DeletionReach = 'named jobs' | 'a selection' | 'everything';

const DRY_RUN_WORDS = /^(?:dry|dryrun|simulate|preview|pretend|noop)$/;
const FILTER_WORDS = [
  /^(?:filter|where|match|pattern|prefix|only|if|unless|except|exclude|keep|skip|empty)s?$/,
  /^(?:group|state|status|type|priority|payload|header|tries|attempt|job|limit|max|count)s?$/,
  /^(?:older|newer|before|after|since|until|age|grace)$/,
  /^(?:child|children|descendants|cascade|recursive)$/,
];
/** These describe a deletion of named jobs, but could select jobs in any other deletion. */
const JOB_FIELDS = /^(?:id|reason|error|tag|tenant|account|customer|user)(?:Id)?s?$/;
/** The only options that a deletion of everything ignores. */
const HARMLESS = /^(?:force|confirm|signal|timeout(?:Ms)?|log|logger|verbose|comment|note)$/;
/** A state, an age or a dry run in place of the options. */
const FILTER_TEXT = /^(?:ready|waiting|delayed|held|leased|active|dead|\d+|dry.?run)$/i;

/** `call` names the method, and `names` its options. */
export function checkDeletionOptions(
  call: string,
  given: unknown,
  names: readonly string[],
  reach: DeletionReach,
): void {
  if (given == null) return;
  const expected = names.length === 0 ? 'no filter' : `{ ${names.join(', ')} }`;
  const refusal = (what: string): Error =>
    invalidJobError(`${call} got ${what}; expected ${expected}. Nothing was deleted`);
  if (Object.prototype.toString.call(given) !== '[object Object]') {
    if (reach !== 'named jobs' || !isRemark(given)) throw refusal(kindOf(given));
    // Array.map() passes an index here.
    if (typeof given !== 'number') warnOfArgument(call, given, expected);
    return;
  }
  const unknown = Object.entries(given).filter(
    ([name, value]) => value !== undefined && !names.includes(name),
  );
  for (const [name, value] of unknown) {
    const isMisspelt = closestName(name, names) !== null;
    if (isMisspelt || maySpareJobs(name, value, reach)) throw refusal(`the option "${name}"`);
  }
  for (const [name] of unknown) warnOfUnknownOption(call, name, names);
}

/** True for a second argument such as a reason. `false` could mean `withChildren`. */
function isRemark(given: unknown): boolean {
  if (typeof given === 'string') return !FILTER_TEXT.test(given);
  return typeof given === 'number' || given === true || types.isNativeError(given);
}

function maySpareJobs(name: string, value: unknown, reach: DeletionReach): boolean {
  const isDryRun = wordsOf(name).some((word) => DRY_RUN_WORDS.test(word));
  if (isDryRun || closestName(name, ['dryRun']) !== null) return value !== false;
  if (name === 'force' || name === 'confirm') return !value;
  if (reach === 'everything') return !HARMLESS.test(name);
  if (JOB_FIELDS.test(name)) return reach !== 'named jobs';
  return wordsOf(name).some((word) => FILTER_WORDS.some((words) => words.test(word)));
}
