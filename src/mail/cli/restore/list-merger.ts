// Mail's part of `restore --match`: merges the shared lists whose keys match, and reports on them.

import type { CliCall } from '../../../cli/frame/subcommand.js';
import type { KeyMerger, MergeReport } from '../../../cli/product.js';
import type { LiveCluster } from '../../../cli/restore/live-cluster.js';
import { infoOf } from '../../../diagnostics/cluster-view.js';
import { listFingerprint } from '../../../store/commands/keys/flushed-lists.js';
import type { Database } from '../../../store/keyspace/database.js';
import { listKeys } from '../../list-keys.js';
import { describeLoss } from '../../lists/flush-markers.js';
import { mailKeyPrefix } from '../namespace.js';
import { type FingerprintedList, MailListRestore, type MergedLists } from './mail-lists.js';
import { OutdatedLists } from './outdated-lists.js';

const INCOMPLETE_LISTS_ADVICE =
  "Run helios-cli smtp recover --from with scheduled backups or, within an hour of the flush, a member's " +
  'data directory. Without such a source, run helios-cli smtp recover --accept-loss.';

export class ListMerger implements KeyMerger {
  readonly #call: CliCall;
  readonly #cluster: LiveCluster;
  readonly #keys: ReadonlySet<string>;
  #merged: MergedLists | null = null;

  constructor(call: CliCall, cluster: LiveCluster) {
    this.#call = call;
    this.#cluster = cluster;
    const keys = listKeys(mailKeyPrefix(call.given));
    const { sealed, login, domain, settings, suppressions, expiries, states } = keys;
    this.#keys = new Set([sealed, login, domain, settings, suppressions, expiries, states]);
  }

  accepts(key: string): boolean {
    return this.#keys.has(key) && this.#call.given.skipMailLists !== true;
  }

  async merge(
    backup: Database,
    keys: readonly string[],
    time: number,
    isChosenPoint: boolean,
  ): Promise<boolean> {
    const { session, given } = this.#call;
    const namespace = mailKeyPrefix(given);
    const isDryRun = given.dryRun === true;
    const store = await session.store();
    const flushed = (await this.#cluster.askShards('INFO', 'persistence')).flatMap(
      (reply) => infoOf(reply).get('helios_flushed_lists')?.split(',') ?? [],
    );
    const isComplete = (list: FingerprintedList): boolean =>
      isChosenPoint ||
      flushed.includes(listFingerprint(backup, Buffer.from(namespace).latin1Slice(), list));
    const merged =
      backup.index === session.db
        ? await new MailListRestore(store, namespace, backup, isDryRun).run(keys, isComplete)
        : null;
    if (merged === null) {
      session.terminal.error(
        `Warning: restoring the mail lists needs an administrator, and database ${backup.index} in the URL`,
      );
      return false;
    }
    if (merged.incomplete.length > 0 && !isDryRun)
      await new OutdatedLists(store, namespace, backup, time).note();
    this.#merged = merged;
    return true;
  }

  report(verb: string): MergeReport {
    const { lines: listLines = [], ...mailLists } = this.#merged ?? {};
    const lines = listLines.length > 0 ? [`${verb} in the mail lists:`, ...listLines] : [];
    const incomplete = this.#merged?.incomplete ?? [];
    for (const list of incomplete)
      lines.push(`Incomplete: ${describeLoss(list)}, and the source may lack the last changes.`);
    const isComplete = incomplete.length === 0;
    if (!isComplete) lines.push(INCOMPLETE_LISTS_ADVICE);
    return { lines, data: { mailLists }, hasMerged: this.#merged !== null, isComplete };
  }
}
