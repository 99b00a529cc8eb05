// Reads README.md and the pages of the manual: their sections, and the code that they show.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from './repository.js';

/** A fenced block. */
export interface CodeBlock {
  /** The heading above it. */
  readonly section: string;
  /** `sh` for commands, `text` for program output. */
  readonly language: string;
  readonly code: string;
}

/** README.md and all pages, as paths in the repository. */
export const PAGES = [
  'README.md',
  ...readdirSync(join(REPOSITORY, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];

export function readPage(page: string): string {
  return readFileSync(join(REPOSITORY, page), 'utf8');
}

export function blocksOf(page: string): readonly CodeBlock[] {
  const found = readPage(page).matchAll(/^#+ (?<heading>[^\n]*)|^```(\w+)\n(.*?)^```$/gms);
  const blocks: CodeBlock[] = [];
  let section = '';
  for (const { groups, 2: language, 3: code } of found) {
    if (language === undefined) section = groups!.heading!;
    else blocks.push({ section, language, code: code! });
  }
  return blocks;
}

/** The first code block on the page that contains `text`. */
export function blockWith(page: string, text: string): string {
  const block = blocksOf(page).find(({ code }) => code.includes(text));
  if (block === undefined) throw new Error(`${page} has no code with ${text}`);
  return block.code;
}

/** The commands of a page in their order: those in `sh` blocks, and in tables of commands. */
export function commandsOf(page: string): readonly string[] {
  const found = readPage(page).matchAll(/^```sh\n(.*?)^```$|^\| command \|.*?\n((?:\|.*?\n)+)/gms);
  return [...found].flatMap(([, block, rows]) =>
    block === undefined
      ? [...rows!.matchAll(/^\| `(.*?)` \|/gm)].map(([, command]) => command!)
      : block.trimEnd().split(/(?<!\\)\n/),
  );
}

/** The commands of a walkthrough's step. A here-document or continued line stays with its command. */
export function commandsOfStep(page: string, step: number): string[] {
  return blocksOf(page)
    .filter(({ section, language }) => section.startsWith(`${step}. `) && language === 'sh')
    .flatMap(({ code }) => code.match(/.*<<EOF\n[\s\S]*?\nEOF|(?:.*\\\n)*.+/g)!);
}
