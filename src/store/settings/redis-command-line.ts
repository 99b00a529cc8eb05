// Extracts redis-server syntax from the command line: the program name, a configuration file, and
// directives that are not settings.

import type { Invocation } from '../../config/sources.js';
import { splitQuoted } from '../base/quoted-words.js';
import { bytesOfText, type Directive, textOfBytes } from '../platform/redis-conf-file.js';
import { ATLASD } from './atlas-settings.js';
import { ANNOUNCE_DIRECTIVES } from './redis-addresses.js';
import { OTHER_DIRECTIVES } from './redis-directives.js';

export interface RedisCommandLine {
  /** The redis.conf; empty if there is none. */
  readonly file: string;
  /** Where redis-server would have started. */
  readonly workingDirectory: string;
  readonly directives: readonly Directive[];
  /** The remaining words. */
  readonly options: readonly string[];
  /** Words that may contain a password, to be hidden in the process list. */
  readonly secrets: readonly string[];
}

/** A container command may start with the program name, although the entrypoint supplies it. */
const SERVER_PROGRAM_PATTERN = /^(?!-)(?:.*\/)?(?:valkey-server|redis-server|helios-atlasd)$/;
const MAY_HOLD_PASSWORD = /^--(?:user|\w+auth|[\w-]*pass)\b/i;

/** Directives that have an effect without being settings. */
export const STRUCTURAL: ReadonlySet<string> = new Set([
  'user',
  'include',
  'acl-pubsub-default',
  ...ANNOUNCE_DIRECTIVES,
]);

export function readRedisCommandLine({ argv, env }: Invocation): RedisCommandLine {
  const hasProgram = SERVER_PROGRAM_PATTERN.test(argv[0] ?? '');
  const words = hasProgram ? withoutComments(argv.slice(1)) : [...argv];
  const isFile = (hasProgram ? /^[^-]/ : /^(?!-).*(?:\/|\.conf$)/).test(words[0] ?? '');
  const file = isFile ? words.shift()! : '';
  const directives: Directive[] = [];
  const options: string[] = [];
  const secrets: string[] = [];
  while (words.length > 0) {
    const word = words.shift()!;
    // The word after a secret option is its value, whatever it looks like.
    const isSecret = ATLASD.byOption.get(/^--?(.*)/.exec(options.at(-1) ?? '')?.[1] ?? '')?.secret;
    const [, typed = '', separator, rest = ''] =
      (isSecret ? null : /^--([\w-]+)(?:([ =])(.*))?$/s.exec(word)) ?? [];
    const name = typed.toLowerCase().replaceAll('_', '-');
    const attached = splitQuoted(bytesOfText(rest)) ?? [bytesOfText(rest)];
    const isDirective = STRUCTURAL.has(name) || OTHER_DIRECTIVES.has(name);
    const following = isDirective ? takeArguments(words, name) : [];
    if (MAY_HOLD_PASSWORD.test(word) && (isDirective || separator === ' ')) {
      const secret = name === 'user' ? /[<>#]/ : /./;
      for (const each of [rest, ...following]) if (secret.test(each)) secrets.push(each);
    }
    if (isDirective) {
      const args = [...attached, ...following.map(bytesOfText)];
      // Redis also accepts a whole user definition as one word.
      const isJoined = name === 'user' && args.length === 1;
      directives.push({ name, args: isJoined ? args[0]!.split(/ +/) : args, label: `--${name}` });
    } else if (separator === ' ') {
      options.push(`--${typed}`, ...attached.map(textOfBytes));
    } else {
      options.push(word);
    }
  }
  // The Redis image starts in its volume, which is what `dir ./` in shipped files relies on.
  const workingDirectory = (isFile && env.HELIOS_IMAGE_VOLUME) || '.';
  return { file, workingDirectory, directives, options, secrets };
}

/** ACL rules such as `-config` look like options, so fewer words end a `--user`. */
function takeArguments(words: string[], name: string): string[] {
  const option = name === 'user' ? /^(?:--|-[\w-]+=|-check-config$)/ : /^--?[A-Za-z]/;
  const end = words.findIndex((word) => option.test(word));
  return words.splice(0, end < 0 ? words.length : end);
}

/** Docker Compose passes comments inside a folded YAML string as arguments. This removes them. */
function withoutComments(words: readonly string[]): string[] {
  let isComment = false;
  return words.filter((word) => {
    if (word === '#') isComment = true;
    else if (/^--?[A-Za-z]/.test(word)) isComment = false;
    return !isComment;
  });
}
