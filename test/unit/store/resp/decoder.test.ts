// The request decoder: input divided anywhere, the limits and errors of Redis, random bytes.

import * as fc from 'fast-check';
import Parser from 'redis-parser';
import { describe, expect, test } from 'vitest';
import {
  COMMAND,
  NEED_MORE,
  PROTOCOL_ERROR,
  RequestDecoder,
} from '../../../../src/store/resp/decoder.js';
import { DEFAULT_LIMITS } from '../../../../src/store/resp/limits.js';
import { encodeCommand, nextCommand } from '../../../../src/store/resp/request.js';

interface Outcome {
  commands: string[][];
  raw: Buffer[];
  fault: string;
}

function decode(chunks: readonly Buffer[], decoder = new RequestDecoder()): Outcome {
  const outcome: Outcome = { commands: [], raw: [], fault: '' };
  for (const chunk of chunks) {
    if (absorbs(decoder, chunk)) continue;
    decoder.feed(chunk);
    if (!decodeFed(decoder, outcome)) break;
  }
  return outcome;
}

/** False after a fault. */
function decodeFed(decoder: RequestDecoder, outcome: Outcome): boolean {
  for (let found = decoder.next(); found !== NEED_MORE; found = decoder.next()) {
    if (found === PROTOCOL_ERROR) {
      outcome.fault = decoder.fault;
      return false;
    }
    outcome.commands.push(decoder.arguments());
    outcome.raw.push(decoder.chunk.subarray(decoder.start, decoder.end));
  }
  return true;
}

/** Offers the chunk in a buffer that is then overwritten, as a connection does. */
function absorbs(decoder: RequestDecoder, chunk: Buffer): boolean {
  const reusedBuffer = Buffer.from(chunk);
  const isCopied = decoder.absorb(reusedBuffer);
  reusedBuffer.fill(0);
  return isCopied;
}

function buffersOf(...parts: string[]): Buffer[] {
  return parts.map((part) => Buffer.from(part, 'latin1'));
}

function bytewise(bytes: Buffer): Buffer[] {
  return Array.from(bytes, (byte) => Buffer.from([byte]));
}

/** Divides `bytes` at the offsets that `cuts` give, modulo the length. */
function splitAt(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const at = cuts.map((c) => c % (bytes.length + 1)).sort((a, b) => a - b);
  const chunks: Buffer[] = [];
  let from = 0;
  for (const to of [...at, bytes.length]) {
    if (to > from) chunks.push(Buffer.from(bytes.subarray(from, to)));
    from = Math.max(from, to);
  }
  return chunks;
}

const argument = fc.oneof(
  fc.array(fc.integer({ min: 0, max: 255 }), { maxLength: 30 }),
  fc.integer({ min: 0, max: 5000 }).map((n) => new Array<number>(n).fill(n & 255)),
);
const command = fc
  .array(argument, { minLength: 1, maxLength: 12 })
  .map((args) => args.map((codes) => codes.map((c) => String.fromCharCode(c)).join('')));

describe('arrays of bulk strings', () => {
  test('input divided anywhere gives the arguments that redis-parser finds, and the raw bytes', async () => {
    const property = fc.property(
      fc.array(command, { maxLength: 8 }),
      fc.array(fc.nat(), { maxLength: 12 }),
      (commands, cuts) => {
        const bytes = Buffer.concat(commands.map((args) => encodeCommand(args)));
        const chunks = splitAt(bytes, cuts);
        const oracle: unknown[] = [];
        const parser = new Parser({
          returnBuffers: true,
          returnReply: (reply) =>
            oracle.push((reply as unknown as Buffer[]).map((b) => b.latin1Slice())),
          returnError: (error) => oracle.push(error),
        });
        for (const chunk of chunks) parser.execute(Buffer.from(chunk));
        const outcome = decode(chunks);
        expect(outcome.fault).toBe('');
        expect(outcome.commands).toEqual(oracle);
        expect(outcome.commands).toEqual(commands);
        expect(Buffer.concat(outcome.raw).equals(bytes)).toBe(true);
      },
    );
    await fc.assert(property, { numRuns: 400 });
  });

  test('commands are decoded when they arrive byte by byte', () => {
    const commands = [['SET', 'k', 'v'.repeat(300)], ['PING'], ['MSET', ...new Array(50).fill('')]];
    const bytes = Buffer.concat(commands.map((args) => encodeCommand(args)));
    const outcome = decode(bytewise(bytes));
    expect(outcome.commands).toEqual(commands);
    expect(Buffer.concat(outcome.raw).equals(bytes)).toBe(true);
  });

  test('empty and null arrays and empty lines are skipped', () => {
    const stream = '*0\r\n*-1\r\n\r\n\n*1\r\n$4\r\nPING\r\n*0\r\n';
    expect(decode(buffersOf(stream)).commands).toEqual([['PING']]);
    expect(decode(bytewise(Buffer.from(stream))).commands).toEqual([['PING']]);
  });

  test('later input does not change the bytes of a command', () => {
    const decoder = new RequestDecoder();
    const first = encodeCommand(['SET', 'a', '1'.repeat(100)]);
    const stream = Buffer.concat([first, first]);
    const outcome = decode([stream.subarray(0, 150), stream.subarray(150)], decoder);
    for (const raw of outcome.raw) expect(raw.equals(first)).toBe(true);
  });

  test('the decoder buffers a chunk without parsing only if the chunk lies entirely inside one argument', () => {
    const decoder = new RequestDecoder();
    const [start, middle, end] = buffersOf(
      '*2\r\n$3\r\nGET\r\n$9\r\na',
      '23456789',
      '\r\nPING\r\n',
    );
    expect(absorbs(decoder, start!)).toBe(false);
    expect(decode([start!], decoder).commands).toEqual([]);
    expect(absorbs(decoder, middle!)).toBe(true);
    expect(absorbs(decoder, end!)).toBe(false);
    expect(decode([end!], decoder).commands).toEqual([['GET', 'a23456789'], ['PING']]);
  });

  test('buffered input gives the same commands with little memory overhead', async () => {
    const property = fc.property(
      fc.array(command, { minLength: 2, maxLength: 8 }),
      fc.array(fc.nat(), { maxLength: 12 }),
      fc.nat(12),
      (commands, cuts, held) => {
        const bytes = Buffer.concat(commands.map((args) => encodeCommand(args)));
        const chunks = splitAt(bytes, cuts);
        const decoder = new RequestDecoder();
        const first = chunks.slice(0, held + 1);
        for (const chunk of first) if (!absorbs(decoder, chunk)) decoder.feed(chunk);
        expect(decoder.buffered).toBe(Buffer.concat(first).length);
        const outcome: Outcome = { commands: [], raw: [], fault: '' };
        decodeFed(decoder, outcome);
        const last = decode(chunks.slice(held + 1), decoder);
        outcome.commands.push(...last.commands);
        outcome.raw.push(...last.raw);
        expect(outcome.commands).toEqual(commands);
        expect(Buffer.concat(outcome.raw).equals(bytes)).toBe(true);
        expect(decoder.buffered).toBe(0);
      },
    );
    await fc.assert(property, { numRuns: 400 });
  });

  test('holds no memory between commands', () => {
    const decoder = new RequestDecoder();
    decode([encodeCommand(new Array(10_000).fill('x'))], decoder);
    expect(decoder.buffered).toBe(0);
    expect(decoder.reserved).toBe(0);
    expect(decoder.chunk.length).toBe(0);
  });
});

describe('inline commands', () => {
  test.each([
    ['PING\r\n', ['PING']],
    ['  set  a\tb \n', ['set', 'a', 'b']],
    ['set "a b" \'c d\'\r\n', ['set', 'a b', 'c d']],
    ['set "\\x41\\n\\"\\q" \'it\\\'s\'\r\n', ['set', 'A\n"q', "it's"]],
    ['set "" x\r\n', ['set', '', 'x']],
    ['set a"b c"\r\n', ['set', 'ab c']],
    ['set k \xff\xfe\r\n', ['set', 'k', '\xff\xfe']],
    ['set a "\\xg1"\r\n', ['set', 'a', 'xg1']],
  ])('are split into arguments: %j', (line, words) => {
    for (const chunks of [buffersOf(line), bytewise(Buffer.from(line, 'latin1'))]) {
      const outcome = decode(chunks);
      expect(outcome.commands).toEqual([words]);
      expect(nextCommand(outcome.raw[0]!, 0).args).toEqual(words);
    }
  });

  test('can be mixed with arrays', () => {
    const stream = 'PING\r\n*1\r\n$4\r\nECHO\r\nset a b\n*2\r\n$1\r\na\r\n$0\r\n\r\n';
    const expected = [['PING'], ['ECHO'], ['set', 'a', 'b'], ['a', '']];
    expect(decode(buffersOf(stream)).commands).toEqual(expected);
    expect(decode(bytewise(Buffer.from(stream))).commands).toEqual(expected);
  });
});

const LONG_NUMBER = '1'.repeat(70_000);

describe('protocol errors', () => {
  test.each([
    ['*abc\r\n', 'invalid multibulk length'],
    ['*1048577\r\n', 'invalid multibulk length'],
    ['*99999999999999999999\r\n', 'invalid multibulk length'],
    ['*01\r\n', 'invalid multibulk length'],
    ['*-0\r\n', 'invalid multibulk length'],
    ['*\r\n', 'invalid multibulk length'],
    ['*1\rX$4', 'invalid multibulk length'],
    ['*3\r\n$3\r\nSET\r\n$1\r\nx\r\nfooz\r\n', "expected '$', got 'f'"],
    ['*1\r\n*1\r\n', "expected '$', got '*'"],
    ['*1\r\n\r\n', "expected '$', got ' '"],
    ['*1\r\n$-1\r\n', 'invalid bulk length'],
    ['*1\r\n$999999999\r\n', 'invalid bulk length: proto-max-bulk-len is 536869888 bytes'],
    ['*1\r\n$ab\r\n', 'invalid bulk length'],
    ['*1\r\n$03\r\n', 'invalid bulk length'],
    ['*1\r\n$\r\n', 'invalid bulk length'],
    ['*1\r\n$4\r\nPINGxx', 'bulk without line end'],
    ['set "a\r\n', 'unbalanced quotes in request'],
    ['set "a"b\r\n', 'unbalanced quotes in request'],
    ["set 'a\r\n", 'unbalanced quotes in request'],
    [`*${LONG_NUMBER}`, 'too big mbulk count string'],
    [`*1\r\n$${LONG_NUMBER}`, 'too big bulk count string'],
    ['a'.repeat(66_000), 'too big inline request'],
    [`${'a'.repeat(66_000)}\r\n`, 'too big inline request'],
  ])('malformed input %# gives the expected error: %.20j', (stream, reason) => {
    const bytes = Buffer.from(stream, 'latin1');
    expect(decode([bytes]).fault).toBe(`ERR Protocol error: ${reason}`);
    expect(decode(bytewise(bytes)).fault).toBe(`ERR Protocol error: ${reason}`);
  });

  test('commands before the fault are decoded, nothing after it', () => {
    const decoder = new RequestDecoder();
    const outcome = decode(buffersOf('PING\r\n*x\r\n', 'PING\r\n'), decoder);
    expect(outcome.commands).toEqual([['PING']]);
    decoder.feed(Buffer.from('PING\r\n'));
    expect(decoder.next()).toBe(PROTOCOL_ERROR);
  });

  test('stricter limits apply before authentication', () => {
    const decoder = new RequestDecoder();
    decoder.authenticated = false;
    expect(decode(buffersOf('*10\r\n'), decoder).fault).toBe('');
    const many = new RequestDecoder();
    many.authenticated = false;
    expect(decode(buffersOf('*11\r\n'), many).fault).toMatch(/unauthenticated multibulk length$/);
    for (const length of [16_385, 1_000_000_000]) {
      const big = new RequestDecoder();
      big.authenticated = false;
      const { fault } = decode(buffersOf(`*1\r\n$${length}\r\n`), big);
      expect(fault).toMatch(/unauthenticated bulk length$/);
    }
  });

  test('the size of a command with many arguments is limited', () => {
    const decoder = new RequestDecoder({ ...DEFAULT_LIMITS, commandMax: 10_000 });
    const stream = encodeCommand(new Array(20).fill('x'.repeat(900)));
    expect(decode([stream.subarray(0, 15_000), stream.subarray(15_000)], decoder).fault).toMatch(
      /too big request: client-query-buffer-limit and maxmemory-clients allow 10000 bytes$/,
    );
  });

  test('a declared length allocates no memory until the data arrives', () => {
    const decoder = new RequestDecoder();
    const arrived = buffersOf(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\n${'v'.repeat(1000)}`);
    decode(arrived, decoder);
    expect(decoder.reserved).toBeLessThan(10_000);
    decode([Buffer.alloc(1 << 20)], decoder);
    expect(decoder.reserved).toBeLessThan(10 << 20);
  });

  test('random bytes never throw and never take more memory than arrived', async () => {
    const fragments = fc.array(
      fc.constantFrom(
        '*',
        '$',
        '\r\n',
        '\r',
        '\n',
        '1',
        '0',
        '3',
        '-',
        '"',
        "'",
        '\\x',
        'A',
        '\0',
        '\xff',
        '*2\r\n$3\r\nGET\r\n',
        '$1048576\r\n',
      ),
      { maxLength: 60 },
    );
    const property = fc.property(fc.array(fragments, { maxLength: 6 }), (parts) => {
      const decoder = new RequestDecoder({ ...DEFAULT_LIMITS, bulkMax: 1 << 20 });
      const chunks = parts.map((part) => Buffer.from(part.join(''), 'latin1'));
      decode(chunks, decoder);
      expect(decoder.reserved).toBeLessThan((1 << 20) + 20_000);
    });
    await fc.assert(property, { numRuns: 2000 });
  });
});

// With quadratic cost, these inputs would exceed the test timeout.
describe('decoding takes linear time', () => {
  test('for a value of 64 MB in chunks of 512 bytes', () => {
    const value = Buffer.alloc(64 << 20, 'v');
    const head = Buffer.from(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${value.length}\r\n`);
    const stream = Buffer.concat([head, value, Buffer.from('\r\n')]);
    const decoder = new RequestDecoder();
    let found: number = NEED_MORE;
    for (let at = 0; at < stream.length; at += 512) {
      decoder.feed(stream.subarray(at, at + 512));
      found = decoder.next();
    }
    expect(found).toBe(COMMAND);
    expect(decoder.chunk.length).toBe(stream.length);
    expect(decoder.argumentEnd(2) - decoder.argumentStart(2)).toBe(value.length);
  });

  test('for 200,000 arguments that arrive byte by byte', () => {
    const stream = encodeCommand(new Array(200_000).fill('ab'));
    const decoder = new RequestDecoder();
    let found: number = NEED_MORE;
    for (let at = 0; at < stream.length; at++) {
      decoder.feed(stream.subarray(at, at + 1));
      found = decoder.next();
    }
    expect(found).toBe(COMMAND);
    expect(decoder.count).toBe(200_000);
    expect(decoder.argument(199_999)).toBe('ab');
  });
});
