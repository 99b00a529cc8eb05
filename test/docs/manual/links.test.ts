// Checks the links in all Markdown files and in the programs' messages, and the manual's index.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { expect, it } from 'vitest';
import { PAGES } from '../../harness/manual.js';
import { REPOSITORY } from '../../harness/repository.js';

const files = execFileSync('git', ['ls-files', '*.md'], { cwd: REPOSITORY, encoding: 'utf8' });
const texts = new Map(
  [...new Set([...files.trim().split('\n'), ...PAGES])]
    .filter((file) => existsSync(join(REPOSITORY, file)))
    .map((file) => [file, withoutCode(readFileSync(join(REPOSITORY, file), 'utf8'))]),
);

function withoutCode(text: string): string {
  return text.replace(/^```.*?^```$/gms, '').replace(/^ {4}.*$/gm, '');
}

/** The anchors that GitHub generates for the headings. */
function anchorsOf(text: string): readonly string[] {
  return [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

function linksOf(text: string): readonly string[] {
  return [...text.matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target = '']) => target)
    .filter((target) => !/^\w+:/.test(target));
}

/** Resolves a link to a repository path and an anchor, which may be empty. */
function targetOf(file: string, link: string): readonly [string, string] {
  const [path = '', anchor = ''] = link.split('#');
  return [path === '' ? file : normalize(join(dirname(file), path)), anchor];
}

it('links point to existing files and headings', () => {
  const broken = [...texts].flatMap(([file, text]) =>
    linksOf(text).filter((link) => {
      const [path, anchor] = targetOf(file, link);
      if (!existsSync(join(REPOSITORY, path))) return true;
      return anchor !== '' && !anchorsOf(texts.get(path) ?? '').includes(anchor);
    }),
  );
  expect(broken).toEqual([]);
});

it('the index links to every page', () => {
  const index = 'docs/README.md';
  const linked = linksOf(texts.get(index)!).map((link) => targetOf(index, link)[0]);
  expect(PAGES.filter((page) => page !== index && !linked.includes(page))).toEqual([]);
});

/** A page with an optional anchor, which may be preceded by `"Heading" in`. */
const REFERENCE = /(?:"([^"\n]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g;

it('messages, comments and examples refer to pages and headings that exist', () => {
  const grep = ['grep', '-hI', 'docs/', '--', 'src', 'bin', 'cluster-configs', 'examples'];
  const lines = execFileSync('git', grep, { cwd: REPOSITORY, encoding: 'utf8' });
  const references = [...lines.matchAll(REFERENCE)];
  expect(references.length).toBeGreaterThan(3);
  const broken = references.filter(([, heading, page, anchor]) => {
    const text = texts.get(page!);
    if (text === undefined) return true;
    if (heading !== undefined && !text.includes(`# ${heading}\n`)) return true;
    return anchor !== undefined && !anchorsOf(text).includes(anchor);
  });
  expect(broken.map(([reference]) => reference)).toEqual([]);
});
