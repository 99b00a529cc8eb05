// The options of XADD and XTRIM: which entries to remove, whether XADD creates a stream, and who
// produces the entry.

import { IDEMPOTENT_XADD_LEVEL, STREAM_REFERENCES_LEVEL } from '../../../base/feature-levels.js';
import type { PackingLimits } from '../../keyspace/packing-limits.js';
import type { Trimming } from '../../keyspace/stream.js';
import { ID_MIN, type StreamId } from '../../keyspace/stream-id.js';
import { ErrorReply } from '../../resp/reply.js';
import { unsigned } from '../arguments.js';
import { SYNTAX } from '../errors.js';
import { streamId } from './arguments.js';
import { isReferencePolicy, type ReferencePolicy } from './references.js';

const TWO_STRATEGIES = new ErrorReply(
  'ERR syntax error, MAXLEN and MINID options at the same time are not compatible',
);
const NO_STRATEGY = new ErrorReply(
  'ERR syntax error, XTRIM must be called with a trimming strategy',
);
const LIMIT_WITHOUT_STRATEGY = new ErrorReply(
  'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy',
);
const LIMIT_WITHOUT_TILDE = new ErrorReply(
  'ERR syntax error, LIMIT cannot be used without the special ~ option',
);
const TWO_PRODUCERS = new ErrorReply('ERR syntax error, IDMP/IDMPAUTO specified multiple times');
const NEGATIVE_LENGTH = new ErrorReply('ERR The MAXLEN argument must be >= 0.');
const NEGATIVE_LIMIT = new ErrorReply('ERR The LIMIT argument must be >= 0.');

/** Without LIMIT, approximate trimming removes at most this many nodes and entries. */
const TRIMMED_NODES_MAX = 100;
const TRIMMED_ENTRIES_MAX = 1_000_000;
/** The default LIMIT if stream-node-max-entries is unlimited. */
const DEFAULT_LIMIT_FOR_UNLIMITED_NODES = 10_000;

const PRODUCER_OPERANDS = new Map([
  ['idmp', 2],
  ['idmpauto', 1],
]);

export interface TrimOptions {
  /** Null without MAXLEN and MINID. */
  strategy: 'maxlen' | 'minid' | null;
  length: number;
  first: StreamId;
  approximate: boolean;
  /** Null if it is not given. */
  limit: number | null;
  policy: ReferencePolicy | null;
  /** NOMKSTREAM: do not create a missing stream. */
  onlyExisting: boolean;
  /** The producer of IDMP or IDMPAUTO, and the idempotent ID of IDMP. */
  producer: string | null;
  idempotentId: string | null;
  /** Index of the first argument after the options. */
  end: number;
}

/** Reads options from args[2] on. XADD ends them with an id, which is not an error here. */
export function trimOptions(args: readonly string[], isAdd: boolean, level: number): TrimOptions {
  const options: TrimOptions = {
    strategy: null,
    length: 0,
    first: ID_MIN,
    approximate: false,
    limit: null,
    policy: null,
    onlyExisting: false,
    producer: null,
    idempotentId: null,
    end: 2,
  };
  for (; options.end < args.length; options.end++) {
    const word = args[options.end]!.toLowerCase();
    const hasArgument = options.end + 1 < args.length;
    if (hasArgument && (word === 'maxlen' || word === 'minid')) {
      readStrategy(args, options, word);
    } else if (hasArgument && word === 'limit') {
      options.limit = unsigned(args[++options.end]!, NEGATIVE_LIMIT);
    } else if (isAdd && word === 'nomkstream') {
      options.onlyExisting = true;
    } else if (
      isReferencePolicy(word) &&
      options.policy === null &&
      level >= STREAM_REFERENCES_LEVEL
    ) {
      options.policy = word;
    } else if (isAdd) {
      const hasOperands = options.end + (PRODUCER_OPERANDS.get(word) ?? args.length) < args.length;
      if (!hasOperands || level < IDEMPOTENT_XADD_LEVEL) break;
      readProducer(args, options, word.toUpperCase());
    } else {
      throw SYNTAX;
    }
  }
  return options;
}

function readProducer(args: readonly string[], options: TrimOptions, option: string): void {
  if (options.producer !== null) throw TWO_PRODUCERS;
  options.producer = args[++options.end]!;
  if (option === 'IDMP') options.idempotentId = args[++options.end]!;
  if (options.producer !== '' && options.idempotentId !== '') return;
  const empty = options.producer === '' ? 'producer' : 'idempotent';
  throw new ErrorReply(`ERR syntax error, ${option} requires a non-empty ${empty} ID`);
}

function readStrategy(
  args: readonly string[],
  options: TrimOptions,
  strategy: 'maxlen' | 'minid',
): void {
  if (options.strategy !== null) throw TWO_STRATEGIES;
  options.strategy = strategy;
  const next = args[++options.end]!;
  if (options.end + 1 < args.length && (next === '~' || next === '=')) {
    options.approximate = next === '~';
    options.end++;
  }
  const text = args[options.end]!;
  if (strategy === 'minid') options.first = streamId(text);
  else options.length = unsigned(text, NEGATIVE_LENGTH);
}

/** Validates the options and returns the requested trimming, or null if there is none. */
export function trimmingOf(
  { strategy, length, first, approximate, limit }: TrimOptions,
  isAdd: boolean,
  { streamNodeEntries }: Readonly<PackingLimits>,
): Trimming | null {
  if (strategy === null && limit) throw LIMIT_WITHOUT_STRATEGY;
  if (strategy === null && !isAdd) throw NO_STRATEGY;
  if (limit !== null && !approximate) throw LIMIT_WITHOUT_TILDE;
  if (strategy === null) return null;
  const defaultLimit = Number.isFinite(streamNodeEntries)
    ? Math.min(TRIMMED_NODES_MAX * streamNodeEntries, TRIMMED_ENTRIES_MAX)
    : DEFAULT_LIMIT_FOR_UNLIMITED_NODES;
  const maxEntries = limit ?? (approximate ? defaultLimit : 0);
  return {
    length: strategy === 'maxlen' ? length : null,
    first,
    approximate,
    limit: maxEntries === 0 ? Number.POSITIVE_INFINITY : maxEntries,
  };
}

/** Redis replicates an idempotent XADD that has added nothing, and leaves only its ID as `*`. */
export function isReplicatedDuplicate(args: readonly string[]): boolean {
  return args.includes('*') && args[trimOptions(args, true, IDEMPOTENT_XADD_LEVEL).end] === '*';
}

/**
 * A primary rewrites `~` trimming as exact trimming but keeps LIMIT, which is then invalid for
 * clients and ignored by replicas.
 */
export function withoutTrimLimit(args: readonly string[]): readonly string[] {
  for (let at = 2; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (word === 'limit') return args.toSpliced(at, 2);
    if (word === 'maxlen' || word === 'minid') at += args[at + 1] === '=' ? 2 : 1;
    // The entry ID ends the options of XADD.
    else if (/^\d/.test(word)) break;
    else at += PRODUCER_OPERANDS.get(word) ?? 0;
  }
  return args;
}
