// The first line of a script may say how it runs: `#!lua flags=no-writes,allow-oom`. All flags that
// Redis 7.2 knows are accepted; no-writes and allow-oom have an effect.

export interface CachedScript {
  readonly sha: string;
  readonly body: string;
  readonly header: ScriptHeader;
}

export interface ScriptRights {
  /** Without a header the rules of Redis 6 apply. */
  readonly compatible: boolean;
  readonly noWrites: boolean;
  /** The script may run when memory is exhausted. */
  readonly allowOom: boolean;
}

export interface ScriptHeader extends ScriptRights {
  /** Length of the shebang, which is not compiled. Its newline stays, to keep line numbers. */
  readonly length: number;
}

const DEFAULT_HEADER: ScriptHeader = {
  compatible: true,
  noWrites: false,
  allowOom: false,
  length: 0,
};
const KNOWN_FLAGS = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
]);
const FLAGS_OPTION = 'flags=';

/** The header, or an error message. */
export function parseHeader(body: string): ScriptHeader | string {
  if (!body.startsWith('#!')) return DEFAULT_HEADER;
  const length = body.indexOf('\n');
  if (length < 0) return 'Invalid script shebang';
  const parts = body.slice(0, length).trimEnd().split(/\s+/);
  if (parts[0] !== '#!lua') return `Unexpected engine in script shebang: ${parts[0]}`;
  const flags: string[] = [];
  for (const part of parts.slice(1)) {
    if (!part.startsWith(FLAGS_OPTION)) return `Unknown lua shebang option: ${part}`;
    const list = part.slice(FLAGS_OPTION.length);
    if (list !== '') flags.push(...list.split(','));
  }
  const unknown = flags.find((flag) => !KNOWN_FLAGS.has(flag));
  if (unknown !== undefined) return `Unexpected flag in script shebang: ${unknown}`;
  return { ...rightsOf(flags), length };
}

/** Converts the flags of a shebang or a function. */
export function rightsOf(flags: readonly string[]): ScriptRights {
  const noWrites = flags.includes('no-writes');
  return { compatible: false, noWrites, allowOom: noWrites || flags.includes('allow-oom') };
}
