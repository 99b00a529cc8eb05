// A TCP proxy in front of the store. It records a program's calls, and can break the connection at
// one of them, or interrupt all traffic.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import Parser from 'redis-parser';

export const CALL_FAULTS = ['lost request', 'lost reply', 'late request'] as const;
export type CallFault = (typeof CALL_FAULTS)[number];

/** A connection's setup, which is not a call of the program. */
const HANDSHAKE = /^(?:hello|auth|client|info)$/;
const END_MARK = 'end-of-the-faulty-call';

function encode(words: readonly (Buffer | string)[]): Buffer {
  const parts = words.flatMap((word) => [`$${word.length}\r\n`, word, '\r\n']);
  return Buffer.concat([`*${words.length}\r\n`, ...parts].map((part) => Buffer.from(part)));
}

/** A key without its namespace and random ids, so that it is the same in every run. */
export function keyShape(key: string): string {
  return key
    .replace(/^run\d+:/, '')
    .replace(/(session|step|key|_settled|_counted|profile|slots|cursors):.*/, '$1')
    .replace(/[a-z\d]{22}/g, 'ID');
}

function nameOf(words: readonly Buffer[]): string {
  const command = String(words[0]).toLowerCase();
  if (!command.startsWith('eval')) return `${command} ${keyShape(String(words[1] ?? ''))}`;
  const sha = command === 'eval' ? createHash('sha1').update(words[1]!).digest('hex') : words[1];
  return `script ${String(sha).slice(0, 8)} ${keyShape(String(words[3]))}`;
}

/** Resolves when the store has executed the call. Its reply is dropped. */
async function execute(store: Socket, words: readonly Buffer[]): Promise<void> {
  store.write(Buffer.concat([encode(words), encode(['echo', END_MARK])]));
  let replies = '';
  for await (const chunk of store) {
    replies += chunk;
    if (replies.includes(END_MARK)) return;
  }
}

export class FaultyLink {
  /** The calls since arm(), each as `NAME #OCCURRENCE`. */
  readonly calls: string[] = [];
  /** The words of the call that has met its fault. */
  hit: string[] | null = null;
  /** Delivers the request that a `late request` fault has kept. */
  deliverLate = async (): Promise<void> => {};
  /** Whether the link stays cut after the fault. */
  cutsAtFault = false;
  readonly #server = createServer({ noDelay: true }, (client) => this.#serve(client));
  readonly #storePort: number;
  readonly #clients = new Set<Socket>();
  readonly #counts = new Map<string, number>();
  #plan: { matches: (call: string, words: Buffer[]) => boolean; fault: CallFault } | null = null;
  #isCut = false;

  private constructor(storePort: number) {
    this.#storePort = storePort;
  }

  static async open(storePort: number): Promise<FaultyLink> {
    const link = new FaultyLink(storePort);
    await once(link.#server.listen(0, '127.0.0.1'), 'listening');
    return link;
  }

  get url(): string {
    return `valkey://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Restarts the recording. `target` is a recorded call, or a pattern for a call's words. */
  arm(target: string | RegExp, fault: CallFault): void {
    const matches = (call: string, words: Buffer[]): boolean =>
      typeof target === 'string' ? call === target : target.test(words.join(' '));
    this.calls.length = 0;
    this.#counts.clear();
    this.hit = null;
    this.#plan = { matches, fault };
  }

  /** Closes all connections, and refuses new ones until heal(). */
  cut(): void {
    this.#isCut = true;
    for (const client of this.#clients) client.destroy();
  }

  heal(): void {
    this.#isCut = false;
  }

  close(): void {
    this.cut();
    this.#server.close();
  }

  #faultFor(words: Buffer[]): CallFault | null {
    if (HANDSHAKE.test(String(words[0]).toLowerCase())) return null;
    const name = nameOf(words);
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
    const call = `${name} #${this.#counts.get(name)}`;
    this.calls.push(call);
    if (this.hit !== null || !this.#plan?.matches(call, words)) return null;
    this.hit = words.map(String);
    return this.#plan.fault;
  }

  #serve(client: Socket): void {
    client.on('error', () => {});
    if (this.#isCut) {
      client.destroy();
      return;
    }
    const store = connect({ port: this.#storePort, host: '127.0.0.1', noDelay: true });
    let isBroken = false;
    const onCall = async (words: Buffer[]): Promise<void> => {
      if (isBroken) return;
      const fault = this.#faultFor(words);
      if (fault === null) {
        store.write(encode(words));
        return;
      }
      isBroken = true;
      store.unpipe(client);
      if (fault === 'lost reply') await execute(store, words);
      else if (fault === 'late request') this.deliverLate = () => execute(store, words);
      else store.resume().end();
      client.destroy();
      if (this.cutsAtFault) this.cut();
    };
    const parser = new Parser({ returnBuffers: true, returnReply: onCall, returnError() {} });
    this.#clients.add(client);
    client.on('data', (chunk: Buffer) => parser.execute(chunk));
    client.on('close', () => {
      this.#clients.delete(client);
      if (!isBroken) store.destroy();
    });
    store.on('error', () => client.destroy()).pipe(client);
  }
}
