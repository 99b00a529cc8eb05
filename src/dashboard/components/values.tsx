// Shows single values: badges, meters, times, lists of facts and preformatted text.

import { type ComponentChildren, Fragment } from 'preact';
import { count, dateAndTime, type Tone } from '../format.js';

/** Longer text is truncated, because browsers lay it out slowly. */
const CHARS_MAX = 300_000;

export function Badge({
  tone,
  children,
}: {
  tone?: Tone | undefined;
  children: ComponentChildren;
}) {
  return <span class={`badge ${tone ?? ''}`}>{children}</span>;
}

/** A bar for a share between 0 and 1. The text beside it must state the value. */
export function Meter({ share, tone }: { share: number; tone?: Tone | undefined }) {
  return (
    <span class={`meter ${tone ?? ''}`}>
      <span style={{ width: `${Math.min(100, 100 * share)}%` }} />
    </span>
  );
}

export function Time({ ms }: { ms: number }) {
  const iso = new Date(ms).toJSON();
  return (
    <time dateTime={iso} title={iso}>
      {dateAndTime(ms)}
    </time>
  );
}

export type FactRows = readonly (readonly [name: string, value: ComponentChildren])[];

/** Skips rows whose value is empty or undefined. */
export function Facts({ rows }: { rows: FactRows }) {
  return (
    <dl class="facts">
      {rows
        .filter(([, value]) => value !== '' && value !== undefined)
        .map(([name, value]) => (
          <Fragment key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </Fragment>
        ))}
    </dl>
  );
}

export function TextBlock({ title, text }: { title: string; text: string }) {
  if (text === '') return null;
  const more = text.length - CHARS_MAX;
  return (
    <>
      <h3>{title}</h3>
      <pre tabIndex={0}>
        {text.slice(0, CHARS_MAX)}
        {more > 0 && `\n… ${count(more)} more characters`}
      </pre>
    </>
  );
}
