// Serializes a value for a slot migration: its ENCODING_HINT (which DUMP lacks), type and content.
// Large values are processed in parts, so that they do not block other clients.

import type { PackingLimits } from '../../keyspace/packing-limits.js';
import { frozenView, isLarge, type Value } from '../../keyspace/value.js';
import { RdbError } from './format.js';
import { NEED_MORE, once, RdbInput, type ResumableRead } from './input.js';
import { RdbOutput } from './output.js';
import { readValue } from './value-reader.js';
import { encodingHint, rdbType, writeLarge, writeValue } from './value-writer.js';

const PART_BYTES = 512 * 1024;
/** Values below this size do not grow the output buffer, so it can be reused. */
const REUSE_BELOW_BYTES = 64 * 1024;
/** Reused between calls, because most values are much smaller than an output buffer. */
let reusableOutput: RdbOutput | null = null;

/**
 * Yields each full part, or null to pause, and returns the last part. The value may change between
 * steps. `timeShift` is added to its timestamps, in ms.
 */
export function* migrationParts(value: Value, timeShift: number): Generator<string | null, string> {
  const out = reusableOutput ?? new RdbOutput();
  reusableOutput = null;
  out.timeShift = timeShift;
  const before = out.bytes;
  out.string(encodingHint(value, timeShift));
  out.byte(rdbType(value));
  if (!isLarge(value)) {
    writeValue(out, value);
  } else {
    let begun = before;
    for (const _ of writeLarge(out, frozenView(value))) {
      const isFull = out.bytes - begun >= PART_BYTES;
      yield isFull ? drainToString(out) : null;
      if (isFull) begun = out.bytes;
    }
  }
  const last = drainToString(out);
  if (out.bytes - before < REUSE_BELOW_BYTES) reusableOutput = out;
  return last;
}

function drainToString(out: RdbOutput): string {
  const text = out
    .drain()
    .map((chunk) => chunk.latin1Slice())
    .join('');
  out.reuse();
  return text;
}

/** Decodes a migrated value incrementally, as its parts arrive. */
export class ArrivingValue {
  /** All parts received so far. */
  text = '';
  readonly #input = new RdbInput(Number.POSITIVE_INFINITY, Buffer.alloc(0));
  readonly #decoder: ResumableRead<Value | null>;
  #undecodedText = '';
  #value: Value | null = null;

  constructor(limits: Readonly<PackingLimits>, text = '') {
    this.#input.omitCrc64();
    this.#decoder = readMigrated(this.#input, limits);
    if (text !== '') this.add(text);
  }

  add(part: string): void {
    this.text += part;
    this.#undecodedText += part;
    // Wait until the input has doubled, so that a long string is not copied for every part.
    if (this.#undecodedText.length >= this.#input.buffered) this.#decodePending();
  }

  /** Null if the value is damaged. */
  end(part: string): Value | null {
    this.#undecodedText += part;
    this.#decodePending();
    return this.#value;
  }

  #decodePending(): void {
    const input = this.#input;
    input.rewind();
    const window = Buffer.allocUnsafe(input.buffered + this.#undecodedText.length);
    window.latin1Write(this.#undecodedText, input.release(window));
    input.extend(window);
    this.#undecodedText = '';
    try {
      for (;;) {
        const { done, value } = this.#decoder.next();
        if (done === true) this.#value ??= value ?? null;
        if (done === true || value === NEED_MORE) return;
      }
    } catch (error) {
      if (!(error instanceof RdbError)) throw error;
    }
  }
}

function* readMigrated(
  input: RdbInput,
  limits: Readonly<PackingLimits>,
): ResumableRead<Value | null> {
  const { hint, type } = yield* once(input, () => ({ hint: input.string(), type: input.byte() }));
  for (;;) {
    try {
      return yield* readValue(input, type, { hint, limits, isOwn: true, now: 0 });
    } catch (error) {
      if (error !== NEED_MORE) throw error;
    }
    // The value's header has not arrived yet.
    yield NEED_MORE;
  }
}
