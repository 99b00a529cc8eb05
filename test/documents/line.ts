// One line of a public document: a command or a claim, and the evidence for it.

import type { Result } from '../ci/results.js';

/** The only reasons for which a line may not apply. */
export type LeftOut = "Docker Hub's images" | '.NET';

/** The page of the manual that describes a difference, and its words for it. */
export type Change = readonly [page: string, words: string];

/** A file below test/, and a part of the name of one or more tests in it. */
export type Citation = readonly [file: string, name: string];

/** A command that documents.test.ts runs. */
export interface Tried {
  /** What the document says, if it does not contain the command itself. */
  readonly fact?: string;
  readonly command: string;
  /** What the command eventually prints. */
  readonly prints?: RegExp;
  /** The command keeps running in the background and prints to this file. */
  readonly log?: string;
  readonly change?: Change;
}

/** A claim that other tests prove. It holds only if they passed in the same run. */
interface Tested {
  readonly fact: string;
  readonly tests: readonly Citation[];
  readonly change?: Change;
}

export type Line =
  | Tried
  | Tested
  | { readonly fact: string; readonly leftOut: LeftOut }
  | { readonly fact: string; readonly notMet: string }
  // A figure that Helios reaches, with the value from docs/reference/performance.md.
  | { readonly fact: string; readonly measured: string }
  // A tuning knob or mechanism that has no purpose in Helios, with the reason.
  | { readonly fact: string; readonly declined: string }
  | { readonly fact: string; readonly notChecked: string };

export function titleOf(line: Line): string {
  if ('leftOut' in line) return `does not apply (${line.leftOut}): ${line.fact}`;
  if ('notMet' in line) return `not met (${line.notMet}): ${line.fact}`;
  if ('measured' in line) return `met in a benchmark (${line.measured}): ${line.fact}`;
  if ('declined' in line) return `declined (${line.declined}): ${line.fact}`;
  if ('notChecked' in line) return `not checked (${line.notChecked}): ${line.fact}`;
  const text = 'tests' in line ? line.fact : (line.fact ?? line.command.replace(/\s+/g, ' '));
  if (line.change === undefined) return `works: ${text}`;
  const [page, words] = line.change;
  return `works with a change (${page}: "${words}"): ${text}`;
}

/** Empty for a line that claims nothing. */
export function citationsOf(line: Line): readonly Citation[] {
  if ('command' in line) return [['documents/documents.test.ts', titleOf(line)]];
  return 'tests' in line ? line.tests : [];
}

export function isProven(line: Line, results: readonly Result[]): boolean {
  return citationsOf(line).every(([file, name]) => {
    const cited = results.filter((result) => result.file === file && result.name.includes(name));
    return cited.length > 0 && cited.every(({ status }) => status === 'passed');
  });
}
