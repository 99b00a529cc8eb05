// Decodes JSON to Lua values. Like lua-cjson, it also accepts hexadecimal numbers, inf, nan, and
// control characters in strings. Error texts contain the token and its position, counted from 1.

import { parseShortDecimal } from '../../base/text/numbers.js';
import { ByteOutput } from './byte-output.js';
import type { JsonSettings } from './cjson-settings.js';
import type { LuaVm } from './lua-vm.js';

const FUEL_PER_TOKEN = 30;
const FUEL_PER_LEVEL = 100;
const FUEL_PER_NUMBER_BYTE = 8;
const FUEL_PER_ESCAPE = 3;
const FUEL_PER_UNICODE_ESCAPE = 25;
const NUMBER_PATTERN =
  /[-+]?(?:0x(?:[0-9a-f]+\.?[0-9a-f]*|\.[0-9a-f]+)(?:p[-+]?\d+)?|inf(?:inity)?|nan|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)/iy;
const INVALID_JSON_NUMBER = /\+|-?(?:0[x0-9]|inf|nan)/iy;
const HEX4 = /[0-9a-fA-F]{4}/y;
const ESCAPE_CHARACTERS: Readonly<Record<string, string>> = {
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

const TOKENS_BY_CHAR: Readonly<Record<string, Token>> = {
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
const POINT = 0x2e;
const LETTER_U = 0x75;

function byCode<Entry>(table: Readonly<Record<string, Entry>>): (Entry | undefined)[] {
  return Array.from({ length: 256 }, (_, code) => table[String.fromCharCode(code)]);
}

const PUNCTUATION = byCode(TOKENS_BY_CHAR);
const ESCAPED_BY_CODE = byCode(ESCAPE_CHARACTERS);

const KEYWORDS: readonly (readonly [text: string, token: Token, value: number])[] = [
  ['true', 'T_BOOLEAN', 1],
  ['false', 'T_BOOLEAN', 0],
  ['null', 'T_NULL', 0],
];

export class JsonDecoder {
  readonly #vm: LuaVm;
  readonly #luaState: number;
  readonly #settings: JsonSettings;
  /** The addresses of the Lua string and of its bytes. */
  readonly #sourceAddress: number;
  readonly #bytesAddress: number;
  #cachedText: string | null = null;
  #offset = 0;
  #tokenStart = 0;
  /** Null for a string without escapes, which is still in the source. */
  #unescaped: ByteOutput | null = null;
  #tokenError = '';
  #tokenNumber = 0;

  /** `source` must stay on the Lua stack. */
  constructor(vm: LuaVm, state: number, settings: JsonSettings, source: number) {
    this.#vm = vm;
    this.#luaState = state;
    this.#settings = settings;
    this.#sourceAddress = source;
    this.#bytesAddress = vm.memory.startOf(source);
  }

  /** The source as a JavaScript string, which only the less common tokens need. */
  get #text(): string {
    this.#cachedText ??= this.#vm.memory.textOf(this.#sourceAddress);
    return this.#cachedText;
  }

  /** Decodes the whole text and pushes the value. */
  decode(): void {
    const length = this.#vm.memory.lengthOf(this.#sourceAddress);
    if (length >= 2 && (this.#codeAt(0) === 0 || this.#codeAt(1) === 0)) {
      this.#vm.raise(this.#luaState, 'JSON parser does not support UTF-16 or UTF-32');
    }
    this.#parseValue(this.#nextToken(), 0);
    const token = this.#nextToken();
    if (token !== 'T_END') this.#raiseUnexpected('the end', token);
  }

  #parseValue(token: Token, depth: number): void {
    const { lua } = this.#vm;
    const state = this.#luaState;
    switch (token) {
      case 'T_STRING':
        this.#pushString();
        return;
      case 'T_NUMBER':
        this.#vm.pushNumber(state, this.#tokenNumber);
        return;
      case 'T_BOOLEAN':
        lua.lua_pushboolean(state, this.#tokenNumber);
        return;
      case 'T_NULL':
        lua.lua_pushlightuserdata(state, 0);
        return;
      case 'T_OBJ_BEGIN':
        this.#parseObject(depth + 1);
        return;
      case 'T_ARR_BEGIN':
        this.#parseArray(depth + 1);
        return;
      default:
        this.#raiseUnexpected('value', token);
    }
  }

  #pushString(): void {
    const vm = this.#vm;
    const start = this.#bytesAddress;
    const out = this.#unescaped;
    if (out !== null) vm.pushBytes(this.#luaState, out.bytes, 0, out.length);
    else
      vm.pushBytes(
        this.#luaState,
        vm.memory.bytes,
        start + this.#tokenStart + 1,
        start + this.#offset - 1,
      );
  }

  #checkDepth(depth: number): void {
    this.#vm.charge(FUEL_PER_LEVEL);
    if (depth <= this.#settings.decodeDepth && this.#vm.growStack(this.#luaState, 3)) {
      return;
    }
    const message = `Found too many nested data structures (${depth}) at character ${this.#offset}`;
    this.#vm.raise(this.#luaState, message);
  }

  #parseObject(depth: number): void {
    const { lua } = this.#vm;
    this.#checkDepth(depth);
    lua.lua_createtable(this.#luaState, 0, 0);
    let token = this.#nextToken();
    if (token === 'T_OBJ_END') return;
    for (;;) {
      if (token !== 'T_STRING') this.#raiseUnexpected('object key string', token);
      this.#pushString();
      token = this.#nextToken();
      if (token !== 'T_COLON') this.#raiseUnexpected('colon', token);
      this.#parseValue(this.#nextToken(), depth);
      lua.lua_rawset(this.#luaState, -3);
      token = this.#nextToken();
      if (token === 'T_OBJ_END') return;
      if (token !== 'T_COMMA') this.#raiseUnexpected('comma or object end', token);
      token = this.#nextToken();
    }
  }

  #parseArray(depth: number): void {
    const { lua } = this.#vm;
    this.#checkDepth(depth);
    lua.lua_createtable(this.#luaState, 0, 0);
    let token = this.#nextToken();
    if (token === 'T_ARR_END') return;
    for (let i = 1; ; i++) {
      this.#parseValue(token, depth);
      lua.lua_rawseti(this.#luaState, -2, i);
      token = this.#nextToken();
      if (token === 'T_ARR_END') return;
      if (token !== 'T_COMMA') this.#raiseUnexpected('comma or array end', token);
      token = this.#nextToken();
    }
  }

  #raiseUnexpected(expected: string, token: Token): never {
    const found = token === 'T_ERROR' ? this.#tokenError : token;
    return this.#vm.raise(
      this.#luaState,
      `Expected ${expected} but found ${found} at character ${this.#tokenStart + 1}`,
    );
  }

  #errorToken(message: string): Token {
    this.#vm.surcharge((this.#offset - this.#tokenStart) >> 1);
    this.#tokenError = message;
    this.#tokenStart = this.#offset;
    return 'T_ERROR';
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#offset;
    return pattern.exec(this.#text)?.[0] ?? null;
  }

  #nextToken(): Token {
    this.#vm.charge(FUEL_PER_TOKEN);
    const start = this.#offset;
    let code = this.#codeAt(start);
    while (isBlank(code)) code = this.#codeAt(++this.#offset);
    if (this.#offset > start) this.#vm.surcharge((this.#offset - start) >> 2);
    this.#tokenStart = this.#offset;
    const single = PUNCTUATION[code];
    if (single !== undefined) {
      this.#offset++;
      return single;
    }
    if (code === QUOTE) return this.#readString();
    if (code === 0) return 'T_END';
    return this.#readWord(code);
  }

  /** lua-cjson reads C strings, so NUL and the end of the text mean the same. */
  #codeAt(at: number): number {
    return this.#vm.memory.bytes[this.#bytesAddress + at]!;
  }

  #readWord(first: number): Token {
    const isNumber = first === MINUS || (first >= ZERO && first <= ZERO + 9);
    const { decodeInvalid } = this.#settings;
    if (isNumber) {
      if (!decodeInvalid && this.#match(INVALID_JSON_NUMBER) !== null) {
        return this.#errorToken('invalid number');
      }
      return this.#readNumber();
    }
    for (const [word, token, value] of KEYWORDS) {
      if (this.#text.startsWith(word, this.#offset)) {
        this.#offset += word.length;
        this.#tokenNumber = value;
        return token;
      }
    }
    if (decodeInvalid && this.#match(INVALID_JSON_NUMBER) !== null) return this.#readNumber();
    return this.#errorToken('invalid token');
  }

  /** The common case of #readNumber: a short decimal, followed by punctuation or a blank. */
  #readShortNumber(): boolean {
    const { bytes } = this.#vm.memory;
    const start = this.#bytesAddress + this.#offset;
    let end = start + 1;
    while (bytes[end] === POINT || (bytes[end]! >= ZERO && bytes[end]! <= ZERO + 9)) end++;
    if (PUNCTUATION[bytes[end]!] === undefined && !isBlank(bytes[end]!)) return false;
    this.#tokenNumber = parseShortDecimal(bytes, start, end);
    if (Number.isNaN(this.#tokenNumber)) return false;
    this.#offset += end - start;
    return true;
  }

  #readNumber(): Token {
    if (this.#readShortNumber()) return 'T_NUMBER';
    const word = this.#match(NUMBER_PATTERN);
    if (word === null) return this.#errorToken('invalid number');
    this.#vm.surcharge(FUEL_PER_NUMBER_BYTE * word.length);
    this.#offset += word.length;
    this.#tokenNumber = parseNumber(word.toLowerCase());
    return 'T_NUMBER';
  }

  /** The position of the next quote, backslash or NUL. */
  #endOfUnescaped(): number {
    const { bytes } = this.#vm.memory;
    for (let at = this.#bytesAddress + this.#offset; ; at++) {
      const code = bytes[at]!;
      if (code === QUOTE || code === BACKSLASH || code === 0) return at - this.#bytesAddress;
    }
  }

  #readString(): Token {
    const start = ++this.#offset;
    const end = this.#endOfUnescaped();
    if (this.#codeAt(end) !== QUOTE) return this.#readEscapedString();
    this.#offset = end + 1;
    this.#unescaped = null;
    this.#vm.charge((end - start) >> 3);
    return 'T_STRING';
  }

  #readEscapedString(): Token {
    const { bytes } = this.#vm.memory;
    const out = new ByteOutput();
    for (;;) {
      const end = this.#endOfUnescaped();
      out.putBytes(bytes, this.#bytesAddress + this.#offset, this.#bytesAddress + end);
      this.#offset = end;
      const code = this.#codeAt(end);
      if (code === QUOTE) {
        this.#offset++;
        this.#unescaped = out;
        this.#vm.charge(out.length >> 3);
        return 'T_STRING';
      }
      if (code !== BACKSLASH) return this.#errorToken('unexpected end of string');
      const isUnicode = this.#codeAt(end + 1) === LETTER_U;
      this.#vm.surcharge(isUnicode ? FUEL_PER_UNICODE_ESCAPE : FUEL_PER_ESCAPE);
      const escaped = isUnicode ? this.#readUnicode() : this.#readEscape();
      if (escaped === null)
        return this.#errorToken(isUnicode ? 'invalid unicode escape code' : 'invalid escape code');
      out.putText(escaped);
    }
  }

  /** Decodes and skips the escape at #offset. If it is invalid, returns null without moving. */
  #readEscape(): string | null {
    const plain = ESCAPED_BY_CODE[this.#codeAt(this.#offset + 1)];
    if (plain !== undefined) this.#offset += 2;
    return plain ?? null;
  }

  #readUnicode(): string | null {
    const unit = this.#hexAt(this.#offset + 2);
    if (unit === null) return null;
    if ((unit & 0xf800) !== 0xd800) {
      this.#offset += 6;
      return encodeUtf8(unit);
    }
    const low = this.#text.startsWith('\\u', this.#offset + 6)
      ? this.#hexAt(this.#offset + 8)
      : null;
    if ((unit & 0x400) !== 0 || low === null || (low & 0xfc00) !== 0xdc00) return null;
    this.#offset += 12;
    return encodeUtf8(0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff));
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

/** Parses a word matched by NUMBER_PATTERN, like strtod. */
function parseNumber(word: string): number {
  const negative = word.startsWith('-');
  const body = word.replace(/^[-+]/, '');
  const size = parseUnsigned(body);
  return negative ? -size : size;
}

function parseUnsigned(body: string): number {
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
function encodeUtf8(code: number): string {
  if (code < 0x80) return String.fromCharCode(code);
  if (code < 0x800) return String.fromCharCode(0xc0 | (code >> 6), 0x80 | (code & 0x3f));
  const tail = [0x80 | ((code >> 6) & 0x3f), 0x80 | (code & 0x3f)];
  if (code < 0x10000) return String.fromCharCode(0xe0 | (code >> 12), ...tail);
  return String.fromCharCode(0xf0 | (code >> 18), 0x80 | ((code >> 12) & 0x3f), ...tail);
}
