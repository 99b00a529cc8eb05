// Large values of jobs, such as the body of a message, in keys of their own. They are stored before
// the job is added, and expire if it never is. From then on they stay until the job is deleted.

import { requireName, requireNumber } from '../../base/library/options.js';
import type { QueueKeys } from './keys.js';
import type { JobStore } from './store.js';

/** The property of a new job that holds its ForeignPart. */
export const FOREIGN_PART = Symbol.for('helios-atlas.foreign-part');

/**
 * A part of a job in another queue. The new job is refused with E_JOB_PART unless that job is in
 * the store, so the two can be sent without waiting in between.
 */
export interface ForeignPart {
  readonly key: string;
  /** The store has confirmed the other job. That suffices if the part is on another shard. */
  readonly isConfirmed: boolean;
}

export class JobParts {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;

  constructor(store: JobStore, keys: QueueKeys) {
    this.#store = store;
    this.#keys = keys;
  }

  /** Stores a part. Safe to retry, even after the job was added. */
  async put(id: string, part: number, bytes: Buffer, expireMs: number): Promise<void> {
    const ms = Math.ceil(requireNumber('E_JOB', 'parts.put(id, part, bytes, expireMs)', expireMs));
    await this.#store.command('set', this.#keyOf(id, part), bytes, 'PX', ms, 'NX');
  }

  /** Null if the part does not exist. */
  async get(id: string, part: number): Promise<Buffer | null> {
    return this.#store.bytes(this.#keyOf(id, part));
  }

  /** Deletes the parts of a job that was not added. */
  async discard(id: string, parts: number): Promise<void> {
    requireName('E_JOB', 'parts.discard(id)', id);
    requireNumber('E_JOB', 'parts.discard(id, parts)', parts);
    const keys = this.#keys.of({ id, parts, isInline: true });
    if (keys.length > 0) await this.#store.command('unlink', ...keys);
  }

  #keyOf(id: string, part: number): string {
    requireName('E_JOB', "a part's job id", id);
    requireNumber('E_JOB', "a part's index", part);
    return this.#keys.part(id, typeof part === 'number' ? Math.ceil(part) : part);
  }
}
