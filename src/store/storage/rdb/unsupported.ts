// Collects valid RDB values that Helios does not support, so that one error can list them all.

import { OperationalError } from '../../../base/errors.js';
import { once, type RdbInput, type ResumableRead } from './input.js';

/** `isRead` is true if the value was skipped, so that reading can continue. */
export class UnsupportedValueError extends Error {
  readonly isRead: boolean;

  /** `what` names the value: "an array". */
  constructor(what: string, isRead: boolean) {
    super(what);
    this.isRead = isRead;
  }
}

/** Types that cannot be skipped because their layout is unknown. */
const UNSUPPORTED_TYPES: ReadonlyMap<number, string> = new Map([
  [6, 'a value of a module, from a release candidate of Redis 4.0'],
  [22, 'a hash with fields that expire, from a release candidate of Redis 7.4'],
  [23, 'a hash with fields that expire, from a release candidate of Redis 7.4'],
  [28, 'an array'],
]);

/** `type`: as `typeOf` returns it. */
export function unsupportedType(type: number): UnsupportedValueError | null {
  const name = UNSUPPORTED_TYPES.get(type);
  return name === undefined ? null : new UnsupportedValueError(name, false);
}

const NAME_CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** The name of a module's type, which is in its id: nine characters, and ten bits of version. */
function readModuleName(input: RdbInput): string {
  const id = BigInt(input.wideLength());
  const at = (place: number): string =>
    NAME_CHARACTERS[Number((id >> BigInt(10 + 6 * place)) & 63n)]!;
  return [8, 7, 6, 5, 4, 3, 2, 1, 0].map(at).join('');
}

/** False at the end of the value. */
function readModuleItem(input: RdbInput): boolean {
  const kind = input.byte();
  if (kind === 0) return false;
  if (kind === 1 || kind === 2) input.wideLength();
  else if (kind === 3) input.bytes(4);
  else if (kind === 4) input.bytes(8);
  else if (kind === 5) input.blob();
  else throw input.fail('a value of a module has an unknown part');
  return true;
}

/** Skips a module value, then reports it as unsupported. */
export function* readModule(input: RdbInput): ResumableRead<never> {
  const name = yield* once(input, () => readModuleName(input));
  while (yield* once(input, () => readModuleItem(input)));
  throw new UnsupportedValueError(`a value of the module "${name}"`, true);
}

/** Skips a module's auxiliary data and returns a description of it. */
export function readModuleData(input: RdbInput): string {
  const name = readModuleName(input);
  while (readModuleItem(input));
  return `data of the module "${name}"`;
}

const EXAMPLES_MAX = 5;

/** The unsupported data found in one file. */
export class UnsupportedData {
  readonly #examples: string[] = [];
  #count = 0;
  /** True after a value that could not be skipped. */
  isEnd = false;

  add(what: string, isRead: boolean): void {
    if (++this.#count <= EXAMPLES_MAX) this.#examples.push(what);
    if (!isRead) this.isEnd = true;
  }

  /** Throws E_UNSUPPORTED if any unsupported data was found. */
  refuse(path: string): void {
    if (this.#count === 0) return;
    const more = this.#count - this.#examples.length;
    const rest = more > 0 ? `; and ${more} more` : '';
    throw new OperationalError(
      'E_UNSUPPORTED',
      `${path} contains data that Helios does not support: ${this.#examples.join('; ')}${rest}. Change or ` +
        'delete this data on the source server, and take a new copy.',
    );
  }
}

/** Formats a key for messages: quoted, without control characters, at most 60 characters. */
export function keyName(key: Buffer): string {
  const text = key.toString();
  const cut = text.length > 60 ? `${text.slice(0, 57)}...` : text;
  return JSON.stringify(cut).replace(/\p{C}/gu, '?');
}
