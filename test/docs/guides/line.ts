// One item of another system's guide: a command or a claim, and the evidence that Helios meets it.

import type { Result } from '../../tools/ci/results.js';

/** The only reasons for which a line may not apply. */
export type ExclusionReason = "Docker Hub's images" | '.NET';

/** A command that documents.test.ts runs. */
export interface CommandCheck {
  /** What the document says, if it does not contain the command itself. */
  readonly fact?: string;
  readonly command: string;
  /** What the command eventually prints. */
  readonly prints?: RegExp;
  /** The command keeps running in the background and prints to this file. */
  readonly log?: string;
  /** The manual page that describes how Helios differs. */
  readonly change?: string;
}

/** A claim that other tests prove. It holds only if they passed in the same run. */
interface TestedClaim {
  readonly fact: string;
  /** Paths relative to test/. */
  readonly tests: readonly string[];
  /** The manual page that describes how Helios differs. */
  readonly change?: string;
}

export type GuideCheck =
  | CommandCheck
  | TestedClaim
  | { readonly fact: string; readonly leftOut: ExclusionReason }
  | { readonly fact: string; readonly notMet: string }
  // A figure that Helios reaches, with the value from docs/reference/performance.md.
  | { readonly fact: string; readonly measured: string }
  // A tuning knob or mechanism that has no purpose in Helios, with the reason.
  | { readonly fact: string; readonly declined: string }
  | { readonly fact: string; readonly notChecked: string };

export function titleOf(line: GuideCheck): string {
  if ('leftOut' in line) return `does not apply (${line.leftOut}): ${line.fact}`;
  if ('notMet' in line) return `not met (${line.notMet}): ${line.fact}`;
  if ('measured' in line) return `met in a benchmark (${line.measured}): ${line.fact}`;
  if ('declined' in line) return `declined (${line.declined}): ${line.fact}`;
  if ('notChecked' in line) return `not checked (${line.notChecked}): ${line.fact}`;
  const text = 'tests' in line ? line.fact : (line.fact ?? line.command.replace(/\s+/g, ' '));
  if (line.change === undefined) return `works: ${text}`;
  return `works with a change (see ${line.change}): ${text}`;
}

/** The test files that check the line. Empty for a line that claims nothing. */
export function citationsOf(line: GuideCheck): readonly string[] {
  if ('command' in line) return ['docs/guides/documents.test.ts'];
  return 'tests' in line ? line.tests : [];
}

export function isProven(line: GuideCheck, results: readonly Result[]): boolean {
  const relevant =
    'command' in line ? results.filter(({ name }) => name.includes(titleOf(line))) : results;
  return citationsOf(line).every((file) => {
    const statuses = relevant.filter((result) => result.file === file).map(({ status }) => status);
    return statuses.includes('passed') && !statuses.includes('failed');
  });
}
