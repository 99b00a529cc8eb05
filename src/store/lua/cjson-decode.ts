// Decodes JSON to Lua values. Like lua-cjson, it also accepts hexadecimal numbers, inf, nan, and
// control characters in strings. Error texts contain the token and its position, counted from 1.

import type { JsonSettings } from './cjson-settings.js';
import type { LuaVm } from './lua-vm.js';

const FUEL_PER_TOKEN = 30;
const FUEL_PER_LEVEL = 100;
const NUMBER =
  /[-+]?(?:0x(?:[0-9a-f]+\.?[0-9a-f]*|\.[0-9a-f]+)(?:p[-+]?\d+)?|inf(?:inity)?|nan|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)/iy;
const INVALID_JSON_NUMBER = /\+|-?(?:0[x0-9]|inf|nan)/iy;
const HEX4 = /[0-9a-fA-F]{4}/y;
const ESCAPED: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  t: '\t',
  n: '\n',
  f: '\f',
  r: '\r',
};

type Token =
  | 'T_OBJ_BEGIN'
  | 'T_OBJ_END'
  | 'T_ARR_BEGIN'
  | 'T_ARR_END'
  | 'T_STRING'
  | 'T_NUMBER'
  | 'T_BOOLEAN'
  | 'T_NULL'
  | 'T_COLON'
  | 'T_COMMA'
  | 'T_END'
  | 'T_ERROR';

const SINGLE: Readonly<Record<string, Token>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
};

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const MINUS = 0x2d;
const ZERO = 0x30;
/** Integers with up to this many digits are exact. */
const EXACT_DIGITS = 15;

/** The tokens of one character, by character code. */
const PUNCTUATION = Array.from({ length: 256 }, (_, code) => SINGLE[String.fromCharCode(code)]);

const WORDS: readonly (readonly [text: string, token: Token, value: number])[] = [
  ['true', 'T_BOOLEAN', 1],
  ['false', 'T_BOOLEAN', 0],
  ['null', 'T_NULL', 0],
];

export class JsonDecoder {
  readonly #vm: LuaVm;
  readonly #state: number;
  readonly #settings: JsonSettings;
  /** The addresses of the Lua string and of its bytes. */
  readonly #source: number;
  readonly #start: number;
  #copy: string | null = null;
  #at = 0;
  /** Position and value of the last token. */
  #index = 0;
  /** Null for a string without escapes, which is still in the source. */
  #string: string | null = null;
  #number = 0;

  /** `source` must stay on the Lua stack. */
  constructor(vm: LuaVm, state: number, settings: JsonSettings, source: number) {
    this.#vm = vm;
    this.#state = state;
    this.#settings = settings;
    this.#source = source;
    this.#start = vm.memory.startOf(source);
  }

  /** The source as a JavaScript string, which only the less common tokens need. */
  get #text(): string {
    this.#copy ??= this.#vm.memory.textOf(this.#source);
    return this.#copy;
  }

  /** Decodes the whole text and pushes the value. */
  decode(): void {
    const length = this.#vm.memory.lengthOf(this.#source);
    if (length >= 2 && (this.#codeAt(0) === 0 || this.#codeAt(1) === 0)) {
      this.#vm.raise(this.#state, 'JSON parser does not support UTF-16 or UTF-32');
    }
    this.#value(this.#next(), 0);
    const token = this.#next();
    if (token !== 'T_END') this.#unexpected('the end', token);
  }

  #value(token: Token, depth: number): void {
    const { lua } = this.#vm;
    const state = this.#state;
    switch (token) {
      case 'T_STRING':
        this.#pushString();
        return;
      case 'T_NUMBER':
        lua.lua_pushnumber(state, this.#number);
        return;
      case 'T_BOOLEAN':
        lua.lua_pushboolean(state, this.#number);
        return;
      case 'T_NULL':
        lua.lua_pushlightuserdata(state, 0);
        return;
      case 'T_OBJ_BEGIN':
        this.#object(depth + 1);
        return;
      case 'T_ARR_BEGIN':
        this.#array(depth + 1);
        return;
      default:
        this.#unexpected('value', token);
    }
  }

  #pushString(): void {
    const vm = this.#vm;
    const start = this.#start;
    if (this.#string !== null) vm.pushString(this.#state, this.#string);
    else vm.pushBytes(this.#state, vm.memory.bytes, start + this.#index + 1, start + this.#at - 1);
  }

  #descend(depth: number): void {
    this.#vm.charge(FUEL_PER_LEVEL);
    if (depth <= this.#settings.decodeDepth && this.#vm.lua.lua_checkstack(this.#state, 3) !== 0) {
      return;
    }
    const message = `Found too many nested data structures (${depth}) at character ${this.#at}`;
    this.#vm.raise(this.#state, message);
  }

  #object(depth: number): void {
    const { lua } = this.#vm;
    this.#descend(depth);
    lua.lua_createtable(this.#state, 0, 0);
    let token = this.#next();
    if (token === 'T_OBJ_END') return;
    for (;;) {
      if (token !== 'T_STRING') this.#unexpected('object key string', token);
      this.#pushString();
      token = this.#next();
      if (token !== 'T_COLON') this.#unexpected('colon', token);
      this.#value(this.#next(), depth);
      lua.lua_rawset(this.#state, -3);
      token = this.#next();
      if (token === 'T_OBJ_END') return;
      if (token !== 'T_COMMA') this.#unexpected('comma or object end', token);
      token = this.#next();
    }
  }

  #array(depth: number): void {
    const { lua } = this.#vm;
    this.#descend(depth);
    lua.lua_createtable(this.#state, 0, 0);
    let token = this.#next();
    if (token === 'T_ARR_END') return;
    for (let i = 1; ; i++) {
      this.#value(token, depth);
      lua.lua_rawseti(this.#state, -2, i);
      token = this.#next();
      if (token === 'T_ARR_END') return;
      if (token !== 'T_COMMA') this.#unexpected('comma or array end', token);
      token = this.#next();
    }
  }

  #unexpected(expected: string, token: Token): never {
    const found = token === 'T_ERROR' ? this.#string : token;
    return this.#vm.raise(
      this.#state,
      `Expected ${expected} but found ${found} at character ${this.#index + 1}`,
    );
  }

  #error(message: string): Token {
    this.#string = message;
    this.#index = this.#at;
    return 'T_ERROR';
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    return pattern.exec(this.#text)?.[0] ?? null;
  }

  #next(): Token {
    this.#vm.charge(FUEL_PER_TOKEN);
    let code = this.#codeAt(this.#at);
    while (isBlank(code)) code = this.#codeAt(++this.#at);
    this.#index = this.#at;
    const single = PUNCTUATION[code];
    if (single !== undefined) {
      this.#at++;
      return single;
    }
    if (code === QUOTE) return this.#readString();
    if (code === 0) return 'T_END';
    return this.#readWord(code);
  }

  /** lua-cjson reads C strings, so NUL and the end of the text mean the same. */
  #codeAt(at: number): number {
    return this.#vm.memory.bytes[this.#start + at]!;
  }

  #readWord(first: number): Token {
    const isNumber = first === MINUS || (first >= ZERO && first <= ZERO + 9);
    const { decodeInvalid } = this.#settings;
    if (isNumber) {
      if (!decodeInvalid && this.#match(INVALID_JSON_NUMBER) !== null) {
        return this.#error('invalid number');
      }
      return this.#readNumber();
    }
    for (const [word, token, value] of WORDS) {
      if (this.#text.startsWith(word, this.#at)) {
        this.#at += word.length;
        this.#number = value;
        return token;
      }
    }
    if (decodeInvalid && this.#match(INVALID_JSON_NUMBER) !== null) return this.#readNumber();
    return this.#error('invalid token');
  }

  /** The common case of #readNumber: a few digits, followed by punctuation. */
  #readSmallInteger(): boolean {
    let value = 0;
    for (let at = this.#at; at <= this.#at + EXACT_DIGITS; at++) {
      const code = this.#codeAt(at);
      if (PUNCTUATION[code] !== undefined) {
        this.#at = at;
        this.#number = value;
        return true;
      }
      if (code < ZERO || code > ZERO + 9) break;
      value = 10 * value + (code - ZERO);
    }
    return false;
  }

  #readNumber(): Token {
    if (this.#readSmallInteger()) return 'T_NUMBER';
    const word = this.#match(NUMBER);
    if (word === null) return this.#error('invalid number');
    this.#at += word.length;
    this.#number = numberOf(word.toLowerCase());
    return 'T_NUMBER';
  }

  /** The position of the next quote, backslash or NUL. */
  #endOfPlain(): number {
    const { bytes } = this.#vm.memory;
    for (let at = this.#start + this.#at; ; at++) {
      const code = bytes[at]!;
      if (code === QUOTE || code === BACKSLASH || code === 0) return at - this.#start;
    }
  }

  #readString(): Token {
    const start = ++this.#at;
    const end = this.#endOfPlain();
    if (this.#codeAt(end) !== QUOTE) return this.#readEscapedString();
    this.#at = end + 1;
    this.#string = null;
    this.#vm.charge((end - start) >> 3);
    return 'T_STRING';
  }

  #readEscapedString(): Token {
    let text = '';
    for (;;) {
      const end = this.#endOfPlain();
      text += this.#text.slice(this.#at, end);
      this.#at = end;
      const char = this.#text[this.#at];
      if (char === '"') {
        this.#at++;
        this.#string = text;
        this.#vm.charge(text.length >> 3);
        return 'T_STRING';
      }
      if (char !== '\\') return this.#error('unexpected end of string');
      const escaped = this.#readEscape();
      if (escaped === null) {
        const unicode = this.#text[this.#at + 1] === 'u';
        return this.#error(unicode ? 'invalid unicode escape code' : 'invalid escape code');
      }
      text += escaped;
    }
  }

  /** Decodes and skips the escape at #at. If it is invalid, returns null without moving. */
  #readEscape(): string | null {
    const char = this.#text[this.#at + 1] ?? '';
    if (char === 'u') return this.#readUnicode();
    const plain = ESCAPED[char];
    if (plain !== undefined) this.#at += 2;
    return plain ?? null;
  }

  #readUnicode(): string | null {
    const unit = this.#hexAt(this.#at + 2);
    if (unit === null) return null;
    if ((unit & 0xf800) !== 0xd800) {
      this.#at += 6;
      return utf8(unit);
    }
    const low = this.#text.startsWith('\\u', this.#at + 6) ? this.#hexAt(this.#at + 8) : null;
    if ((unit & 0x400) !== 0 || low === null || (low & 0xfc00) !== 0xdc00) return null;
    this.#at += 12;
    return utf8(0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff));
  }

  #hexAt(at: number): number | null {
    HEX4.lastIndex = at;
    const digits = HEX4.exec(this.#text)?.[0];
    return digits === undefined ? null : Number.parseInt(digits, 16);
  }
}

/** Space, tab, line feed or carriage return. */
function isBlank(code: number): boolean {
  return code <= 32 && (code === 32 || code === 9 || code === 10 || code === 13);
}

/** Parses a word matched by NUMBER, like strtod. */
function numberOf(word: string): number {
  const negative = word.startsWith('-');
  const body = word.replace(/^[-+]/, '');
  const size = magnitude(body);
  return negative ? -size : size;
}

function magnitude(body: string): number {
  if (body.startsWith('inf')) return Number.POSITIVE_INFINITY;
  if (body === 'nan') return Number.NaN;
  if (!body.startsWith('0x')) return Number(body);
  const [digits, exponent] = body.slice(2).split('p') as [string, string | undefined];
  const [whole, fraction = ''] = digits.split('.') as [string, string | undefined];
  let value = 0;
  for (const digit of whole + fraction) value = value * 16 + Number.parseInt(digit, 16);
  return value * 2 ** (Number(exponent ?? 0) - 4 * fraction.length);
}

/** The UTF-8 encoding of a code point as latin1 characters. */
function utf8(code: number): string {
  if (code < 0x80) return String.fromCharCode(code);
  if (code < 0x800) return String.fromCharCode(0xc0 | (code >> 6), 0x80 | (code & 0x3f));
  const tail = [0x80 | ((code >> 6) & 0x3f), 0x80 | (code & 0x3f)];
  if (code < 0x10000) return String.fromCharCode(0xe0 | (code >> 12), ...tail);
  return String.fromCharCode(0xf0 | (code >> 18), 0x80 | ((code >> 12) & 0x3f), ...tail);
}
