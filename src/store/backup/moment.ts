// A place in the log up to which data is wanted.

import { parseIsoTime } from '../../platform/iso-time.js';

/** An entry, or a time in ms since 1970; both are included. */
export type Moment = { readonly index: number } | { readonly time: number };

export interface Position {
  readonly index: number;
  readonly term: number;
}

export interface InTime {
  readonly index: number;
  readonly time: number;
}

export function isWithin({ index, time }: InTime, moment: Moment | null): boolean {
  if (moment === null) return true;
  return 'index' in moment ? index <= moment.index : time <= moment.time;
}

const TIME =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d)?(?:[.,](\d{1,6}))?)? ?(Z|[+-]\d\d:?\d\d)?$/i;

/**
 * Reads a number of an entry, or a time as ISO 8601 has it, without a zone in that of this machine.
 * Null if it is neither. A time without fractions stands for the whole second.
 */
export function parseMoment(text: string): Moment | null {
  if (/^\d{1,15}$/.test(text)) return { index: Number(text) };
  const match = TIME.exec(text.trim());
  if (match === null) return null;
  const [, date, clock = '00:00', seconds = ':00', fraction = '', zone = ''] = match;
  const time = parseIsoTime(`${date}T${clock}${seconds}${zone.toUpperCase()}`);
  if (Number.isNaN(time)) return null;
  return { time: time + (fraction === '' ? 0 : Math.floor(Number(`0.${fraction}`) * 1000)) };
}
