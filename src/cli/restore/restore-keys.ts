// helios-cli restore --match: copies keys from a backup into the running cluster. The shards'
// backups are loaded one at a time, and each key goes to the shard that owns it now.
//
// A large value is built under a temporary key with a TTL and then renamed, so every key appears
// atomically and a retry is safe.

import { reasonOf } from '../../base/errors.js';
import { hasErrorCode } from '../../base/protocol/error-replies.js';
import { formatSlots, keySlot, SLOTS } from '../../base/protocol/key-slot.js';
import { globMatches } from '../../base/text/glob.js';
import { countText, pluralize } from '../../base/text/quantities.js';
import { type InfoFields, infoOf } from '../../diagnostics/cluster-view.js';
import { hasBackups, type StoredBackup } from '../../store/backup/catalogue.js';
import type { RestorePoint } from '../../store/backup/moment.js';
import { isBucket } from '../../store/backup/open-target.js';
import type { BackupTarget } from '../../store/backup/target.js';
import type { Database } from '../../store/keyspace/database.js';
import { valueBytes } from '../../store/keyspace/value.js';
import { libraryKeys } from '../../store/machine/library-keys.js';
import type { Machine } from '../../store/machine/machine.js';
import { ProtectedKeys } from '../../store/machine/replay/protected-keys.js';
import type { EntryMark } from '../../store/settings/entry-mark.js';
import { runAudited } from '../frame/audit.js';
import { CliError } from '../frame/errors.js';
import { fieldsOf } from '../frame/replies.js';
import type { CliSession } from '../frame/session.js';
import type { Answer, CliCall } from '../frame/subcommand.js';
import { quoteKey } from '../import/large-values.js';
import { jobKeyPrefix } from '../jobs/jobs.js';
import type { CliProduct, KeyMerger } from '../product.js';
import { type KeyOutcome, KeyRestoreReport } from './key-report.js';
import { LiveCluster } from './live-cluster.js';
import { LiveQueues } from './live-queues.js';
import { ACCEPT_OLDER_ADVICE, checkLogEnd, withAdvice } from './messages.js';
import { earlyEndError, isUnchangedSince, loadEachShard, ShardBackups } from './shard-backups.js';
import { type RestoredKey, STAGING_PREFIX, writeKey } from './write-key.js';

export interface KeyRestoreRequest {
  readonly from: string;
  readonly place: BackupTarget;
  readonly acceptOlder: boolean;
  readonly moment: RestorePoint | null;
  /** A glob pattern, as in KEYS. */
  readonly match: string;
  /** Undefined for all databases. */
  readonly db: number | undefined;
  readonly replace: boolean;
  readonly dryRun: boolean;
  /** The prefix of the product's keys, which are never copied. */
  readonly namespace: string;
  readonly skipEntry: readonly EntryMark[];
}

/** Bounds the writes in flight, so that the cluster's other clients are not delayed. */
const BATCH_KEYS_MAX = 256;
const BATCH_BYTES_MAX = 2 ** 20;

/** `action` describes the request for the audit log. */
export async function restoreKeys(
  call: CliCall,
  product: CliProduct,
  request: KeyRestoreRequest,
  action: string,
): Promise<Answer | undefined> {
  const { session } = call;
  const { from, place, moment, dryRun } = request;
  const cluster = new LiveCluster(session);
  try {
    await cluster.discover();
    const live = (await cluster.askShards('INFO', 'raft')).map(infoOf);
    const isStored = isBucket(from) || (await hasBackups(place));
    const onEarlyEnd = (backup: StoredBackup): void => {
      if (!request.acceptOlder) throw earlyEndError(backup, ACCEPT_OLDER_ADVICE);
    };
    const backups = isStored
      ? await ShardBackups.find(
          place,
          moment,
          live,
          session.terminal.error,
          product.isBookkeepingKey,
          onEarlyEnd,
        )
      : null;
    const merger = await product.openMerger(call, cluster);
    const restore = new KeyRestore(
      session,
      request,
      cluster,
      merger,
      await liveFeedStreams(cluster),
    );
    const run = (): Promise<Answer> => restore.run(backups, live);
    return await (dryRun ? run() : runAudited(session, action, run));
  } catch (error) {
    throw withAdvice(error, 'Use another backup.');
  } finally {
    cluster.close();
  }
}

/** Lists the streams of the running change feeds as `<db> <key>`, with the key decoded as UTF-8. */
async function liveFeedStreams(cluster: LiveCluster): Promise<ReadonlySet<string>> {
  const lists = await cluster.askShards('FEED', 'LIST').catch((error: unknown) => {
    // The nodes refuse to overwrite such a stream, so the list is not essential.
    if (hasErrorCode(error, 'NOPERM')) return [];
    throw error;
  });
  const feeds = lists.flat().map(fieldsOf);
  return new Set(feeds.map(({ db, stream }) => `${db} ${stream}`));
}

class KeyRestore {
  readonly #session: CliSession;
  readonly #request: KeyRestoreRequest;
  readonly #cluster: LiveCluster;
  readonly #merger: KeyMerger;
  readonly #liveFeedStreams: ReadonlySet<string>;
  readonly #report = new KeyRestoreReport();
  /** The slots that no backup has supplied yet. */
  readonly #missingSlots = new Set(Array.from({ length: SLOTS }, (_, slot) => slot));
  #wasSharded = false;

  constructor(
    session: CliSession,
    request: KeyRestoreRequest,
    cluster: LiveCluster,
    merger: KeyMerger,
    feedStreams: ReadonlySet<string>,
  ) {
    this.#session = session;
    this.#request = request;
    this.#cluster = cluster;
    this.#merger = merger;
    this.#liveFeedStreams = feedStreams;
  }

  /** `backups` is null if the source is a data directory or a file. `live` has each shard's INFO. */
  async run(backups: ShardBackups | null, live: readonly InfoFields[]): Promise<Answer> {
    const { acceptOlder, moment, dryRun } = this.#request;
    const { terminal } = this.#session;
    await loadEachShard(this.#session, this.#request, backups, (machine, loaded) => {
      const endsEarly =
        loaded.endsEarly && !isUnchangedSince(loaded.last, loaded.sourceCluster, live);
      checkLogEnd({ ...loaded, endsEarly }, acceptOlder, terminal.error);
      this.#report.addSource(loaded.from, loaded.last);
      return this.#copyShard(machine, moment !== null && !endsEarly);
    });
    const isEmpty = this.#missingSlots.size === SLOTS && !this.#wasSharded;
    return this.#report.answer(
      dryRun,
      isEmpty ? '' : formatSlots(this.#missingSlots),
      this.#merger,
    );
  }

  /** `isChosenPoint` is true if the source has reached --at. */
  async #copyShard(machine: Machine, isChosenPoint: boolean): Promise<void> {
    const { keyspace, slots } = machine;
    this.#wasSharded ||= slots.map !== null;
    // Before it was added, a shard was an empty cluster that served all slots.
    if (slots.map === null && keyspace.size === 0) return;
    const owned = new Set(
      [...this.#missingSlots].filter((slot) => slots.map === null || slots.owns(slot)),
    );
    for (const slot of owned) this.#missingSlots.delete(slot);
    for (const database of keyspace.databases) {
      if ((this.#request.db ?? database.index) !== database.index) continue;
      const { selected, mergeable } = this.#selectKeys(machine, database, owned);
      await this.#copyKeys(database, selected);
      if (mergeable.length === 0) continue;
      if (await this.#merger.merge(database, mergeable, machine.time, isChosenPoint)) continue;
      for (const key of mergeable) this.#report.add('skipped', database.index, key);
    }
  }

  #selectKeys(
    machine: Machine,
    database: Database,
    slots: ReadonlySet<number>,
  ): { selected: string[]; mergeable: string[] } {
    const { match, namespace } = this.#request;
    const { index: db, table } = database;
    const pattern = Buffer.from(match).latin1Slice();
    const prefixes = [namespace, jobKeyPrefix({}), STAGING_PREFIX].filter((text) => text !== '');
    const isOfLibrary = libraryKeys(machine.settings.keyRules, new ProtectedKeys(table, null));
    const selected: string[] = [];
    const mergeable: string[] = [];
    for (const key of database.unorderedKeys(machine.time)) {
      if (!(pattern === '*' || globMatches(pattern, key)) || !slots.has(keySlot(key))) continue;
      const name = Buffer.from(key, 'latin1').toString();
      const isManaged =
        prefixes.some((prefix) => name.startsWith(prefix)) ||
        isOfLibrary(key) ||
        machine.feeds.isStream(db, key) ||
        this.#liveFeedStreams.has(`${db} ${name}`);
      if (this.#merger.accepts(name)) mergeable.push(name);
      else if (isManaged) this.#report.add('skipped', db, key);
      else selected.push(key);
    }
    return { selected, mergeable };
  }

  async #copyKeys(database: Database, keys: readonly string[]): Promise<void> {
    const { index: db } = database;
    for (let done = 0; done < keys.length;) {
      const now = Date.now();
      database.deleteExpired(now, Number.MAX_SAFE_INTEGER);
      const batch: RestoredKey[] = [];
      let bytes = 0;
      while (done < keys.length && batch.length < BATCH_KEYS_MAX && bytes < BATCH_BYTES_MAX) {
        const key = keys[done++]!;
        const value = database.peek(key, now);
        if (value === undefined) {
          this.#report.add('expired', db, key);
          continue;
        }
        batch.push({ db, key, value, expireAt: database.expireAt(key) });
        bytes += valueBytes(value);
      }
      await this.#copyBatch(db, batch);
      this.#session.progress(
        `Database ${db}: ${countText(done)} of ${pluralize(keys.length, 'key')}`,
      );
    }
  }

  async #copyBatch(db: number, batch: readonly RestoredKey[]): Promise<void> {
    const queues = new LiveQueues(this.#cluster, db);
    const results = await Promise.allSettled(batch.map((entry) => this.#copyKey(entry, queues)));
    let failure = '';
    for (const [at, result] of results.entries()) {
      const { key, value } = batch[at]!;
      if (result.status === 'fulfilled') this.#report.add(result.value, db, key, valueBytes(value));
      else failure ||= `cannot restore ${quoteKey(key)}: ${reasonOf(result.reason)}`;
    }
    if (failure === '') return;
    const count = pluralize(this.#request.dryRun ? 0 : this.#report.written, 'key');
    throw new CliError(
      `${failure}\nStopped after restoring ${count}. Fix the cause, and repeat the command.`,
    );
  }

  async #copyKey(entry: RestoredKey, queues: LiveQueues): Promise<KeyOutcome> {
    const { db, key } = entry;
    const { replace, dryRun } = this.#request;
    if (await queues.has(key)) return 'skipped';
    const exists = (await this.#cluster.atKey(db, key, (send) => send('EXISTS', key))) === 1;
    if (exists && !replace) return 'kept';
    if (!dryRun && !(await writeKey(this.#cluster, entry, replace))) return 'kept';
    return exists ? 'replaced' : 'created';
  }
}
