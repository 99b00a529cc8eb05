// The overrides of limits in the store: a hash with a JSON value for each `<limit> <target>`. Its
// field `version` changes with every write, so nodes poll that field only.

import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { entropyOf } from '../../client/jobs/store.js';
import { mailKeys } from '../keys.js';
import type { Override } from '../list-types.js';
import * as lua from '../lua/texts.js';

const putOverride = script('limits_override', lua.putOverride);

export class OverrideStore {
  readonly #store: JobStore;
  readonly #key: string;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#key = mailKeys(namespace).limitOverrides;
  }

  version(): Promise<string | null> {
    return this.#store.command('hget', this.#key, 'version') as Promise<string | null>;
  }

  /** Sorted by limit and target. */
  async list(): Promise<Override[]> {
    const hash = (await this.#store.command('hgetall', this.#key)) as Record<string, string>;
    return Object.keys(hash)
      .sort()
      .flatMap((field) => parseOverride(hash[field]!) ?? []);
  }

  set(override: Override): Promise<void> {
    return this.#put(override, JSON.stringify(override));
  }

  delete(override: Override): Promise<void> {
    return this.#put(override, '');
  }

  async #put({ limit, target }: Override, value: string): Promise<void> {
    const args = [`${limit} ${target}`, value, entropyOf(this.#store).bytes(8).toString('hex')];
    await this.#store.script(putOverride, [this.#key], args);
  }
}

/** Returns null for the hash's `version` field, and for corrupt JSON. */
export function parseOverride(json: string): Override | null {
  try {
    const override = JSON.parse(json) as Override;
    const { limit, target, max, per = '', burst = '' } = override;
    return [limit, target, max, per, burst].every((one) => typeof one === 'string')
      ? override
      : null;
  } catch {
    return null;
  }
}
