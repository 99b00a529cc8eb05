// The overrides of limits in the store: a hash with a JSON value for each `<limit> <target>`. Its
// field `version` changes with every write, so nodes poll that field only. It also names the last
// changes (../lua/put-override.lua): another field would count as an override after a flush.

import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { entropyOf } from '../../client/jobs/store.js';
import { mailKeys } from '../keys.js';
import type { Override } from '../list-types.js';
import * as lua from '../lua/texts.js';

/** Length of the change log. A node that falls further behind reloads all overrides. */
const CHANGES_KEPT = 20;

const putOverride = script('limits_override', lua.putOverride, { CHANGES_KEPT });
const forgetChanges = script('limits_forget_changes', lua.forgetOverrideChanges);

export type OverrideName = Pick<Override, 'limit' | 'target'>;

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

  /** Null for a name without an override. */
  async read(names: readonly OverrideName[]): Promise<(Override | null)[]> {
    if (names.length === 0) return [];
    const texts = await this.#store.command('hmget', this.#key, ...names.map(fieldOf));
    return (texts as (string | null)[]).map((text) => parseOverride(text ?? ''));
  }

  async set(override: Override): Promise<void> {
    await this.#put(override, JSON.stringify(override));
  }

  /** False if the target already has a different override of this limit, which stays. */
  add(override: Override): Promise<boolean> {
    return this.#put(override, JSON.stringify(override), 'add');
  }

  async delete(override: Override): Promise<void> {
    await this.#put(override, '');
  }

  /** Erases the log of changes, which names their targets. Nodes then read all overrides. */
  async forgetChanges(): Promise<void> {
    await this.#store.script(forgetChanges, [this.#key], [this.#newNonce()]);
  }

  #newNonce(): string {
    return entropyOf(this.#store).bytes(8).toString('hex');
  }

  async #put(name: OverrideName, value: string, mode: 'add' | 'set' = 'set'): Promise<boolean> {
    const args = [fieldOf(name), value, this.#newNonce(), mode];
    return Number(await this.#store.script(putOverride, [this.#key], args)) === 1;
  }
}

function fieldOf({ limit, target }: OverrideName): string {
  return `${limit} ${target}`;
}

/**
 * The overrides that changed between two versions. Null if the log does not reach back to `from`,
 * as after a flush or many changes.
 */
export function changedOverrides(from: string | null, to: string | null): OverrideName[] | null {
  if (from === null || to === null) return null;
  const changes = to.split('\n');
  const known = changes.indexOf(from.split('\n', 1)[0]!);
  if (known < 0) return null;
  return changes.slice(0, known).map((change) => {
    const [, , limit = '', ...words] = change.split(' ');
    return { limit, target: words.join(' ') };
  });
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
