// Value types specific to Redis parameters. They always use CONFIG SET syntax.

import { parseSize } from '../../base/text/size.js';
import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';

function wordsOf(text: string): readonly string[] {
  return text.split(/\s+/).filter((word) => word !== '');
}

/** A size in bytes, or a percentage of maxmemory, which is stored negated (`5%` is -5). */
export function sizeOrPercent(): Kind<number> {
  const parse = (text: string): number | InvalidValue => {
    const percent = /^([0-9]+)%$/.exec(text);
    if (percent === null) {
      return parseSize(text) ?? new InvalidValue('argument must be a memory or percent value');
    }
    const share = Number(percent[1]);
    return share <= 100
      ? -share
      : new InvalidValue('percentage argument must be less or equal to 100');
  };
  const formatRedis = (value: number): string => (value < 0 ? `${-value}%` : String(value));
  return kind('size|percent', 'an amount as 64mb, or 5%', parse, { formatRedis });
}

/** Zero or more pairs of seconds (at least 1) and changes. */
export function savePoints(): Kind<string> {
  const parse = (text: string): string | InvalidValue => {
    const words = wordsOf(text);
    const isPair = words.length % 2 === 0 && words.every((word) => /^[0-9]+$/.test(word));
    const isValid = isPair && words.every((word, at) => at % 2 === 1 || Number(word) >= 1);
    return isValid ? words.join(' ') : new InvalidValue('Invalid save parameters');
  };
  return kind('seconds changes', 'pairs of numbers, as in 900 1', parse, { isList: true });
}

export function percentiles(): Kind<readonly number[]> {
  const name = 'latency-tracking-info-percentiles parameters';
  const parse = (text: string): readonly number[] | InvalidValue => {
    const values = wordsOf(text).map(Number);
    if (values.some((value) => Number.isNaN(value))) return new InvalidValue(`Invalid ${name}`);
    const isValid = values.every((value) => value >= 0 && value <= 100);
    return isValid ? values : new InvalidValue(`${name} should sit between [0.0,100.0]`);
  };
  return kind('percentiles', 'numbers from 0 to 100, as in 50 99 99.9', parse, {
    formatRedis: (values) => values.join(' '),
    isList: true,
  });
}

/** What `A` stands for: every class but key misses and new keys. */
const COMMON_EVENTS = 'g$lshzxetd';

/** The class letters of notify-keyspace-events, normalized to Redis's order. */
export function eventClasses(): Kind<string> {
  const parse = (text: string): string | InvalidValue => {
    if (!/^[Ag$lshzxeKEtmdn]*$/.test(text)) {
      return new InvalidValue("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
    }
    const has = (letter: string): boolean => text.includes(letter);
    const all = has('A') || [...COMMON_EVENTS].every(has);
    const classes = all ? 'A' : [...COMMON_EVENTS].filter(has).join('');
    return classes + [...'nKEm'].filter(has).join('');
  };
  return kind('classes', 'class letters, as in KEA', parse);
}

/** `hard` and `soft` are bytes, 0 for no limit. A client may be over `soft` for `softSeconds`. */
export interface OutputLimit {
  readonly hard: number;
  readonly soft: number;
  readonly softSeconds: number;
}

export interface OutputLimits {
  readonly normal: OutputLimit;
  readonly slave: OutputLimit;
  readonly pubsub: OutputLimit;
}

const NO_LIMIT: OutputLimit = { hard: 0, soft: 0, softSeconds: 0 };
const NO_LIMITS: OutputLimits = { normal: NO_LIMIT, slave: NO_LIMIT, pubsub: NO_LIMIT };

/** Output buffer limits of each class of clients. A class that is not named keeps its limit. */
export function outputLimits(initial: string): Kind<OutputLimits> {
  const parse = (text: string): OutputLimits | InvalidValue =>
    parseOutputLimits(`${initial} ${text}`, NO_LIMITS);
  return kind('class hard soft seconds', 'groups of four, as in normal 0 0 0', parse, {
    parseRedis: parseOutputLimits,
    formatRedis: (limits) =>
      Object.entries<OutputLimit>({ ...limits })
        .map(([name, { hard, soft, softSeconds }]) => `${name} ${hard} ${soft} ${softSeconds}`)
        .join(' '),
    isList: true,
  });
}

function parseOutputLimits(text: string, before: OutputLimits): OutputLimits | InvalidValue {
  const words = wordsOf(text);
  if (words.length === 0 || words.length % 4 !== 0) {
    return new InvalidValue('Wrong number of arguments in buffer limit configuration.');
  }
  let limits = before;
  for (let at = 0; at < words.length; at += 4) {
    const name = words[at]!.toLowerCase().replace(/^replica$/, 'slave');
    if (!Object.hasOwn(limits, name)) {
      return new InvalidValue('Invalid client class specified in buffer limit configuration.');
    }
    const [hard = null, soft = null] = words.slice(at + 1, at + 3).map(parseSize);
    const seconds = words[at + 3]!;
    if (hard === null || soft === null || !/^[0-9]{1,9}$/.test(seconds)) {
      return new InvalidValue(
        'Error in hard, soft or soft_seconds setting in buffer limit configuration.',
      );
    }
    limits = { ...limits, [name]: { hard, soft, softSeconds: Number(seconds) } };
  }
  return limits;
}
