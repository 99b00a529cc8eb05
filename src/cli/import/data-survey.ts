// A dry run over the keys of an import: finds their size, and the values that the target would
// refuse.

import { DataSize } from '../../store/keyspace/data-size.js';
import type { Keyspace } from '../../store/keyspace/keyspace.js';
import { describeKind, UnsupportedData } from '../../store/storage/rdb/unsupported.js';
import { configText } from './info.js';
import type { ImportJob } from './job.js';
import { PIECE_BYTES, quoteKey } from './large-values.js';
import { commandsOf } from './rdb-keys.js';
import type { ImportTarget } from './target.js';

const UNREADABLE_ADVICE =
  'The snapshot cannot be read past this value: delete it on the source, or use --scan';

export class DataSurvey {
  readonly unsupported = new UnsupportedData();
  readonly size = new DataSize();
  keys = 0;
  readonly #job: ImportJob;
  /** The part's prefixes that no key has matched yet. */
  #unmatched: readonly string[];
  #hasOversizedValue = false;
  /** The target's cache-prefixes, once they have been read. */
  #cachePrefixes: readonly string[] | null = null;
  #hasCacheKey = false;

  constructor(job: ImportJob) {
    this.#job = job;
    this.#unmatched = job.target.part?.prefixes ?? [];
  }

  async add(batch: Keyspace): Promise<void> {
    const { report, target } = this.#job;
    this.keys += batch.size;
    this.size.add(batch.total);
    this.#unmatched = this.#unmatched.filter((prefix) => !hasKeyWith(prefix, batch));
    this.#cachePrefixes ??= await cachePrefixesOf(target);
    this.#hasCacheKey ||= this.#cachePrefixes.some((prefix) => hasKeyWith(prefix, batch));
    if (this.#hasOversizedValue) return;
    await report.attempt(async () => {
      this.#hasOversizedValue = true;
      for (const command of commandsOf(batch, PIECE_BYTES)) target.checkSize(command);
      this.#hasOversizedValue = false;
    });
  }

  /** Adds the results to the report. */
  async conclude(): Promise<void> {
    const { report, target, previous } = this.#job;
    const { kinds, isEnd } = this.unsupported;
    for (const kind of kinds) {
      const text = `Helios does not support this data: ${describeKind(kind)}`;
      if (isEnd && kind === kinds.at(-1)) {
        report.add('problem', `${text}. ${UNREADABLE_ADVICE}`);
      } else if (kind.hasKeys || target.part === null) {
        report.add('problem', `${text}. Delete it on the source, or import a part without it`);
      } else {
        report.add(
          'warning',
          `${text}. It stays behind: check that the application can do without`,
        );
      }
    }
    if (isEnd) return;
    for (const prefix of this.#unmatched) {
      // A prefix may be unused for the moment, as that of a lock often is.
      const isPattern = prefix.endsWith('*');
      const advice = isPattern ? '--prefix takes no pattern, so omit the *' : 'check its spelling';
      const text = `no key begins with ${quoteKey(prefix)}: ${advice}`;
      report.add(isPattern ? 'problem' : 'warning', text);
    }
    if (this.keys === 0 && kinds.length === 0) {
      await report.attempt(() => target.protectCopy(previous));
      if (target.part !== null)
        report.add('warning', 'the part has no keys: check --from and --prefix');
    }
    await this.#checkEviction();
    await report.attempt(async () => {
      const capacity = await target.checkMemory(this.size, previous !== null);
      report.add('note', `there are ${this.keys} keys to import; ${capacity}`);
    });
  }

  /** A cache that the target may not evict would fill it, and stop the other applications' writes. */
  async #checkEviction(): Promise<void> {
    const { primaries, report } = this.#job;
    if (!this.#cachePrefixes?.length || this.#hasCacheKey) return;
    const { maxmemory_policy: policy = 'noeviction' } = await primaries.sources[0]!.info();
    if (policy === 'noeviction') return;
    report.add(
      'warning',
      `the source evicts keys (${policy}), but no imported key has one of the target's ` +
        'cache-prefixes, so none would be evicted: if they are a cache, add their prefix there',
    );
  }
}

/** Empty if the user may not read the setting. */
async function cachePrefixesOf(target: ImportTarget): Promise<readonly string[]> {
  const reply = await target.ask(['CONFIG', 'GET', 'cache-prefixes']).catch(() => null);
  return configText(reply)?.split(' ').filter(Boolean) ?? [];
}

function hasKeyWith(prefix: string, { databases }: Keyspace): boolean {
  for (const { table } of databases) {
    for (const slot of table.slots()) if (table.keyAt(slot)!.startsWith(prefix)) return true;
  }
  return false;
}
