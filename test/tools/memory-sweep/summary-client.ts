// A client that reduces each reply to a checksum while it arrives, because replies can have
// millions of elements. The checksum ignores order and nesting, so RESP2, RESP3 and scripts give
// the same.

import { connect, type Socket } from 'node:net';
import { type Command, encodeCommand } from '../../harness/resp-client.js';

export interface ReplySummary {
  /** The number of strings, numbers and nulls. */
  items: number;
  /** The sum of their hashes, as an int32. */
  checksum: number;
  readonly errors: string[];
}

const CR = 13;
const LF = 10;
const HASH_START = 0x811c9dc5 | 0;
const HASH_PRIME = 0x01000193;

export class SummaryClient {
  readonly #socket: Socket;
  readonly #waiting: ((summary: ReplySummary) => void)[] = [];
  #summary: ReplySummary = { items: 0, checksum: 0, errors: [] };
  #valuesLeft = 1;
  /** The rest of the current bulk string, with its line end. */
  #bulkBytesLeft = 0;
  #line = '';
  #hash = HASH_START;

  constructor(port: number) {
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => this.#parse(chunk));
    this.#socket.on('error', () => {});
    this.#socket.on('close', () => this.#failWaiting());
  }

  call(command: Command): Promise<ReplySummary> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#socket.destroyed) this.#failWaiting();
      else this.#socket.write(encodeCommand(command));
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #failWaiting(): void {
    for (const resolve of this.#waiting.splice(0)) {
      resolve({ items: 0, checksum: 0, errors: ['the connection was closed'] });
    }
  }

  #parse(chunk: Buffer): void {
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at]!;
      if (this.#bulkBytesLeft > 0) {
        if (--this.#bulkBytesLeft >= 2) this.#addByte(byte);
        else if (this.#bulkBytesLeft === 0) this.#endItem();
      } else if (byte === LF) this.#endLine();
      else if (byte !== CR) this.#line += String.fromCharCode(byte);
    }
  }

  #endLine(): void {
    const type = this.#line[0]!;
    const text = this.#line.slice(1);
    this.#line = '';
    if (text === '-1' && type !== ':') {
      this.#endItem();
    } else if (type === '$') {
      this.#bulkBytesLeft = Number(text) + 2;
    } else if ('*~%'.includes(type)) {
      this.#valuesLeft += Number(text) * (type === '%' ? 2 : 1);
      this.#endValue();
    } else if (type === '-') {
      this.#summary.errors.push(text);
      this.#endValue();
    } else {
      for (let i = 0; i < text.length; i++) this.#addByte(text.charCodeAt(i));
      this.#endItem();
    }
  }

  #addByte(byte: number): void {
    this.#hash = Math.imul(this.#hash ^ byte, HASH_PRIME);
  }

  #endItem(): void {
    this.#summary.items++;
    this.#summary.checksum = (this.#summary.checksum + this.#hash) | 0;
    this.#hash = HASH_START;
    this.#endValue();
  }

  #endValue(): void {
    if (--this.#valuesLeft > 0) return;
    this.#waiting.shift()!(this.#summary);
    this.#summary = { items: 0, checksum: 0, errors: [] };
    this.#valuesLeft = 1;
  }
}
