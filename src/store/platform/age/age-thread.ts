// Encrypts and decrypts in the age format (age-encryption.org/v1) on a worker thread
// (age-worker.ts), because the library's cipher is synchronous. Data crosses in two shared buffers:
// V8 runs a full collection of the main thread's heap for every 64 MB of new ones.

import { on } from 'node:events';
import { Worker } from 'node:worker_threads';
import { packagePath } from '../../../platform/process.js';

export type AgeJob =
  | { readonly kind: 'encrypt'; readonly recipients: readonly string[]; readonly bytes: number }
  | { readonly kind: 'decrypt'; readonly identity: string }
  | { readonly kind: 'generate' }
  | { readonly kind: 'recipient'; readonly identity: string };

export type AgeOrder =
  | AgeJob
  /** The input buffer has this many bytes. 0 ends the input. */
  | { readonly kind: 'input'; readonly length: number }
  /** The output buffer may be overwritten. */
  | { readonly kind: 'taken' };

export type AgeEvent =
  | { readonly kind: 'need' }
  /** The size of the encrypted file. It precedes the data. */
  | { readonly kind: 'size'; readonly bytes: number }
  | { readonly kind: 'data'; readonly length: number }
  | { readonly kind: 'end'; readonly result: string }
  | { readonly kind: 'failed'; readonly message: string };

export interface AgeBuffers {
  readonly input: Uint8Array;
  readonly output: Uint8Array;
}

/** The library has rejected a key or the data. */
export class AgeError extends Error {}

type Chunks = AsyncIterable<Uint8Array>;

const BUFFER_BYTES = 256 * 1024;
/** A small young generation frees the library's buffers early. */
const HEAP_LIMITS = { maxYoungGenerationSizeMb: 1, maxOldGenerationSizeMb: 64 };

/** `write` gets the size and the chunks of the encrypted file. A chunk is valid until the next. */
export async function encryptAge(
  recipients: readonly string[],
  plain: { readonly bytes: number; readonly chunks: Chunks },
  write: (bytes: number, chunks: Chunks) => Promise<void>,
): Promise<void> {
  const run = new AgeRun({ kind: 'encrypt', recipients, bytes: plain.bytes }, plain.chunks);
  try {
    const { bytes } = await run.expect('size');
    await write(bytes, run.output());
  } finally {
    await run.close();
  }
}

/** Yields only authenticated data. A chunk is valid until the next is requested. */
export async function* decryptAge(identity: string, chunks: Chunks): AsyncGenerator<Uint8Array> {
  const run = new AgeRun({ kind: 'decrypt', identity }, chunks);
  try {
    yield* run.output();
  } finally {
    await run.close();
  }
}

/** Returns a new private key. */
export function generateAgeIdentity(): Promise<string> {
  return resultOf({ kind: 'generate' });
}

/** Returns the public key. Rejects with AgeError if `identity` is not a private key. */
export function ageRecipientOf(identity: string): Promise<string> {
  return resultOf({ kind: 'recipient', identity });
}

async function resultOf(job: AgeJob): Promise<string> {
  const run = new AgeRun(job, null);
  try {
    return (await run.expect('end')).result;
  } finally {
    await run.close();
  }
}

interface AgeThread extends AgeBuffers {
  readonly worker: Worker;
}

/** Kept for the next job, because the log is archived in many small files. */
let idleThread: AgeThread | null = null;

function takeThread(): AgeThread {
  const thread = idleThread ?? startThread();
  idleThread = null;
  thread.worker.ref();
  return thread;
}

function startThread(): AgeThread {
  const shared = (): Uint8Array => new Uint8Array(new SharedArrayBuffer(BUFFER_BYTES));
  const buffers: AgeBuffers = { input: shared(), output: shared() };
  // The path resolves from both src/platform and dist/platform.
  const program = packagePath('dist/platform/age-worker.cjs');
  const worker = new Worker(program, {
    workerData: buffers,
    execArgv: [],
    resourceLimits: HEAP_LIMITS,
  });
  worker.on('error', () => {
    if (idleThread?.worker === worker) idleThread = null;
  });
  return { ...buffers, worker };
}

/** One job on a thread of its own. */
class AgeRun {
  readonly #thread = takeThread();
  readonly #events = on(this.#thread.worker, 'message');
  readonly #source: AsyncIterator<Uint8Array> | undefined;
  /** The part of the source's current chunk that the thread has not received yet. */
  #unsent: Uint8Array = new Uint8Array(0);
  #hasEnded = false;

  constructor(job: AgeJob, source: Chunks | null) {
    this.#source = source?.[Symbol.asyncIterator]();
    this.#post(job);
  }

  async expect<Kind extends 'size' | 'end'>(kind: Kind): Promise<AgeEvent & { kind: Kind }> {
    const event = await this.#nextEvent();
    if (event.kind !== kind) throw new Error(`the age thread sent ${event.kind}, not ${kind}`);
    return event as AgeEvent & { kind: Kind };
  }

  async *output(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const event = await this.#nextEvent();
      if (event.kind !== 'data') return;
      yield this.#thread.output.subarray(0, event.length);
      this.#post({ kind: 'taken' });
    }
  }

  /** A thread that is interrupted in its job is not reused. */
  async close(): Promise<void> {
    const thread = this.#thread;
    await this.#events.return?.();
    if (this.#hasEnded && idleThread === null) {
      thread.worker.unref();
      idleThread = thread;
    } else await thread.worker.terminate();
    await this.#source?.return?.();
  }

  /** Supplies input until the thread reports something else. */
  async #nextEvent(): Promise<AgeEvent> {
    for (;;) {
      const [event] = (await this.#events.next()).value as [AgeEvent];
      if (event.kind === 'failed') throw new AgeError(event.message);
      if (event.kind === 'end') this.#hasEnded = true;
      if (event.kind !== 'need') return event;
      await this.#sendInput();
    }
  }

  async #sendInput(): Promise<void> {
    while (this.#unsent.length === 0) {
      const next = await this.#source!.next();
      if (next.done) break;
      this.#unsent = next.value;
    }
    const piece = this.#unsent.subarray(0, BUFFER_BYTES);
    this.#thread.input.set(piece);
    this.#unsent = this.#unsent.subarray(piece.length);
    this.#post({ kind: 'input', length: piece.length });
  }

  #post(order: AgeOrder): void {
    this.#thread.worker.postMessage(order);
  }
}
