// Reads redis.conf and ACL files into directives. What a directive means is up to the caller.

import { existsSync, readdirSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { globMatches } from '../../base/text/glob.js';
import { asciiText, linesOf } from '../../base/text/text-encoding.js';
import { readSmallFile } from '../../platform/files/small-file.js';
import { splitQuoted } from '../base/quoted-words.js';

export interface Directive {
  /** Lower case. */
  readonly name: string;
  /** Byte strings (latin1), like the arguments of a command. */
  readonly args: readonly string[];
  /** `file:line: name` or `--name`, for messages. It never contains an argument. */
  readonly label: string;
}

export type ReportProblem = (label: string, problem: string) => void;

const FILE_BYTES_MAX = 4 * 2 ** 20;
const FILES_MAX = 256;

export const bytesOfText = (text: string): string => Buffer.from(text).latin1Slice();
export const textOfBytes = (bytes: string): string => Buffer.from(bytes, 'latin1').toString();

export class RedisConfReader {
  readonly #report: ReportProblem;
  readonly #isCopy: boolean;
  readonly #includeStack: string[] = [];
  #filesRead = 0;
  #mainDirectory = '.';
  /** Redis changes its working directory at each `dir`, and resolves relative paths there. */
  workingDirectory: string;

  /** Set `isCopy` for files from another machine: includes beside the main file then win. */
  constructor(report: ReportProblem, workingDirectory: string, isCopy = false) {
    this.workingDirectory = resolve(workingDirectory);
    this.#report = report;
    this.#isCopy = isCopy;
  }

  /** Returns the directives of a file, with those of included files in their place. */
  read(path: string, label = path): Directive[] {
    if (this.#filesRead++ === 0) this.#mainDirectory = dirname(path);
    if (this.#includeStack.includes(resolve(path)) || this.#filesRead > FILES_MAX) {
      this.#report(label, `${path} includes itself, or more than ${FILES_MAX} files are included`);
      return [];
    }
    this.#includeStack.push(resolve(path));
    const directives = this.expand(this.#parse(path, label, splitQuoted));
    this.#includeStack.pop();
    return directives;
  }

  /** Replaces each `include` by the directives of its files. */
  expand(directives: readonly Directive[]): Directive[] {
    return directives.flatMap((directive) => {
      const { name, args, label } = directive;
      const path = textOfBytes(args.join(' '));
      if (name === 'dir') this.workingDirectory = resolve(this.workingDirectory, path);
      if (name !== 'include') return [directive];
      return this.#locate(path, label).flatMap((file) => this.read(file, label));
    });
  }

  /** An ACL file has no quoting: a quote is part of its password or pattern. */
  readAclFile(path: string, label: string): Directive[] {
    const split = (line: string): string[] => line.split(/[ \t]+/).filter((word) => word !== '');
    const directives = this.#locate(path, label).flatMap((file) => this.#parse(file, label, split));
    const other = directives.find(({ name }) => name !== 'user');
    if (other !== undefined) this.#report(other.label, 'expected a line that begins with "user"');
    return directives.filter(({ name }) => name === 'user');
  }

  /** A pattern may match nothing. A missing plain path is returned, so that reading it fails. */
  #locate(path: string, label: string): readonly string[] {
    const asRedis = resolve(this.workingDirectory, path);
    const beside = resolve(this.#mainDirectory, path);
    const isPattern = /[*?[]/.test(path);
    const copied = this.#isCopy && !isPattern ? [resolve(this.#mainDirectory, basename(path))] : [];
    const candidates = [
      ...copied.filter((file) => !this.#includeStack.includes(file)),
      asRedis,
      beside,
    ];
    try {
      return (
        candidates.map(filesMatching).find((files) => files.length > 0) ??
        (isPattern ? [] : [asRedis])
      );
    } catch (error) {
      this.#report(label, cannotRead(path, error));
      return [];
    }
  }

  #parse(path: string, label: string, split: (line: string) => string[] | null): Directive[] {
    return linesOf(this.#readContent(path, label)).flatMap((line, at) => {
      if (/^\s*(?:#|$)/.test(line)) return [];
      const place = `${path}:${at + 1}`;
      const [word, ...args] = split(line) ?? [];
      if (word === undefined || !/^[\w.-]{1,64}$/.test(word)) {
        this.#report(
          place,
          word === undefined ? 'has unbalanced quotes' : 'is not a Redis directive',
        );
        return [];
      }
      const name = word.toLowerCase();
      return [{ name, args, label: `${place}: ${name}` }];
    });
  }

  /** The bytes without a byte order mark; UTF-16 is converted to UTF-8. */
  #readContent(path: string, label: string): string {
    try {
      const bytes = readSmallFile(path, FILE_BYTES_MAX);
      if (bytes !== null) {
        const isUtf16 = /^(?:fffe|feff)$/.test(bytes.toString('hex', 0, 2));
        return isUtf16
          ? bytesOfText(asciiText(bytes))
          : bytes.latin1Slice().replace(/^\xef\xbb\xbf/, '');
      }
      this.#report(label, `${path} is larger than ${FILE_BYTES_MAX} bytes`);
    } catch (error) {
      this.#report(label, cannotRead(path, error));
    }
    return '';
  }
}

function cannotRead(path: string, error: unknown): string {
  return `cannot read ${path} (${(error as NodeJS.ErrnoException).code})`;
}

/** As glob(3): sorted, and a wildcard does not match a leading dot. */
function filesMatching(pattern: string): string[] {
  if (existsSync(pattern)) return [pattern];
  if (!/[*?[]/.test(pattern)) return [];
  return filesMatching(dirname(pattern))
    .filter((directory) => existsSync(`${directory}/`))
    .flatMap((directory) =>
      readdirSync(directory)
        .filter((name) => !name.startsWith('.') && globMatches(basename(pattern), name))
        .sort()
        .map((name) => resolve(directory, name)),
    );
}
