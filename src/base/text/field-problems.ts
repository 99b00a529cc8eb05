// Describes the invalid fields of a request in words that a form can show to its user.

import type { z } from 'zod';

const TYPE_NAMES: Readonly<Record<string, string>> = {
  int: 'a whole number',
  number: 'a number',
  string: 'text',
  boolean: 'true or false',
  array: 'a list',
};
const LISTED_MAX = 20;
const UNITS: Readonly<Record<string, string>> = { string: ' characters', array: ' items' };

/** Options for `safeParse`. A message in the schema takes precedence. */
export const PLAIN_MESSAGES = { error: plainMessage };

function plainMessage(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.input === undefined) return 'is missing';
  switch (issue.code) {
    case 'invalid_type':
      return `expected ${TYPE_NAMES[issue.expected] ?? 'an object'}`;
    case 'too_small': {
      const unit = UNITS[issue.origin] ?? '';
      if (unit !== '' && issue.minimum === 1) return 'must not be empty';
      return `expected ${issue.inclusive ? 'at least' : 'more than'} ${issue.minimum}${unit}`;
    }
    case 'too_big': {
      const unit = UNITS[issue.origin] ?? '';
      return `expected ${issue.inclusive ? 'at most' : 'less than'} ${issue.maximum}${unit}`;
    }
    case 'invalid_value':
      return `expected ${issue.values.join(' or ')}`;
    case 'invalid_format':
    case 'invalid_union':
      return 'has an invalid format';
    default:
      return undefined;
  }
}

/** Formats the problems as `field: problem; field: problem`. `depth` limits nested names. */
export function fieldProblems({ issues }: z.ZodError, depth?: number): string {
  const more = issues.length > LISTED_MAX ? `; and ${issues.length - LISTED_MAX} more` : '';
  const listed = issues
    .slice(0, LISTED_MAX)
    .map(({ path, message }) =>
      path.length === 0 ? message : `${path.slice(0, depth).join('.')}: ${message}`,
    );
  return listed.join('; ') + more;
}
