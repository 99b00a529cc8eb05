// helios-cli smtp recover --from: undoes a flush for the mail programs. It loads the state from
// before the flush, and merges the lists, overrides and then the queue into the running cluster.
// A source that ends before the flush is merged too, but the loss then stays reported.

import { keySlot } from '../../../base/protocol/key-slot.js';
import { pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { CliSession } from '../../../cli/frame/session.js';
import type { Answer } from '../../../cli/frame/subcommand.js';
import { keyLog } from '../../../cli/restore/key-log.js';
import { LiveCluster } from '../../../cli/restore/live-cluster.js';
import { withAdvice } from '../../../cli/restore/messages.js';
import { loadEachShard, ShardBackups } from '../../../cli/restore/shard-backups.js';
import { infoOf } from '../../../diagnostics/cluster-view.js';
import { isoTime } from '../../../platform/time/iso-time.js';
import { hasBackups } from '../../../store/backup/catalogue.js';
import { isWithin, type RestorePoint } from '../../../store/backup/moment.js';
import { isBucket } from '../../../store/backup/open-target.js';
import type { BackupTarget } from '../../../store/backup/target.js';
import type { Database } from '../../../store/keyspace/database.js';
import { HashValue } from '../../../store/keyspace/hash.js';
import { mailKeys } from '../../keys.js';
import { OverrideStore, parseOverride } from '../../limits/override-store.js';
import { listKeys } from '../../list-keys.js';
import {
  FlushMarkers,
  MARKED_LISTS,
  type MarkedData,
  type SavedMarkers,
} from '../../lists/flush-markers.js';
import { BODY_QUEUE, MESSAGE_QUEUE, QueueLayout } from '../../queue-layout.js';
import { isBookkeepingKey } from './bookkeeping-keys.js';
import { MailListRestore } from './mail-lists.js';
import { MailQueueRestore } from './mail-queue.js';
import { OutdatedLists } from './outdated-lists.js';
import { removeOutdatedMail } from './outdated-mail.js';
import { savedHash, savedValue } from './saved-values.js';

export interface MailRecoveryRequest {
  readonly from: string;
  readonly place: BackupTarget;
  /** Null: just before the latest flush in the log, or the end of a source that lacks it. */
  readonly moment: RestorePoint | null;
  readonly namespace: string;
}

/** A step needs the shard that had this hash tag. */
type RecoveryStep = readonly [
  tag: string,
  run: (backup: Database, saved: SavedMarkers, time: number) => Promise<void>,
];

/** The flushes of one command on several shards lie within this time. */
const SAME_FLUSH_MS = 10_000;

export async function recoverFlushedMail(
  session: CliSession,
  request: MailRecoveryRequest,
): Promise<Answer> {
  const cluster = new LiveCluster(session);
  try {
    await cluster.discover();
    const live = (await cluster.askShards('INFO', 'raft', 'persistence')).map(infoOf);
    return await new MailRecovery(session, request, live).run();
  } catch (error) {
    throw withAdvice(error, 'Use another backup.');
  } finally {
    cluster.close();
  }
}

class MailRecovery {
  readonly #session: CliSession;
  readonly #request: MailRecoveryRequest;
  readonly #live: readonly ReturnType<typeof infoOf>[];
  readonly #lines: string[] = [];
  readonly #counts = { suppressions: 0, overrides: 0 };
  /** The source may lack writes from before the flush. */
  #isPartial = false;
  /** The loaded state is from after a flush that was not undone. */
  #hasEarlierLoss = false;

  constructor(
    session: CliSession,
    request: MailRecoveryRequest,
    live: readonly ReturnType<typeof infoOf>[],
  ) {
    this.#session = session;
    this.#request = request;
    this.#live = live;
  }

  async run(): Promise<Answer> {
    const { namespace } = this.#request;
    const store = await this.#session.store();
    const markers = new FlushMarkers(store, namespace, this.#session.db);
    const queue = new MailQueueRestore(store, namespace);
    const moment = this.#request.moment ?? (await this.#beforeLatestFlush(markers));
    const outdated: string[] = [];
    const restoreLists: RecoveryStep[1] = async (backup, saved, time) => {
      await this.#mergeLists(backup, saved, markers);
      const lists = new OutdatedLists(store, namespace, backup, time);
      outdated.push(...(await lists.correct((list) => markers.wasLostIn(saved, list))));
      // A state from after a flush may only repeat what an earlier recovery has restored.
      if (!this.#hasEarlierLoss) await (this.#isPartial ? lists.note() : lists.forget());
    };
    const restoreQueue = async (backup: Database, saved: SavedMarkers): Promise<void> => {
      outdated.push(...(await removeOutdatedMail(store, namespace, backup)));
      await queue.copyMessages(backup, this.#isPartial);
      const hadMail = queue.found + queue.unreported.length > 0;
      await this.#settleLoss(markers, saved, 'queue', hadMail);
    };
    // The suppressions come first, so that no mail can be released without them.
    const steps: RecoveryStep[] = [
      ['{cluster}', restoreLists],
      [`{${BODY_QUEUE}}`, (backup) => queue.copyBodies(backup)],
      [`{${MESSAGE_QUEUE}}`, restoreQueue],
    ];
    await this.#runAll(steps, moment);
    const lost = await markers.lostLists();
    const { restored: messages, wereHeld } = queue;
    const lines = [...this.#lines, ...queue.lines, ...outdated];
    if (lost.length > 0 && this.#isPartial) lines.push(...this.#partialAdvice());
    else if (messages > 0)
      lines.push('Delete those that the mail log shows as sent, then use "queue release".');
    if (lost.length > 0 && (!this.#isPartial || this.#hasEarlierLoss))
      lines.push(`The source lacks some erased data. ${await this.#advice(moment)}`);
    const data = { ...this.#counts, messages, wereHeld, lost };
    return { lines, data, status: lost.length > 0 ? 1 : 0 };
  }

  /** The report stays while data of this flush or of an earlier one may be missing. */
  async #settleLoss(
    markers: FlushMarkers,
    saved: SavedMarkers,
    data: MarkedData,
    hadEntries: boolean,
  ): Promise<void> {
    if (markers.wasLostIn(saved, data)) this.#hasEarlierLoss = true;
    else if (hadEntries && !this.#isPartial) await markers.clear(data);
  }

  #partialAdvice(): string[] {
    const member = "  a member's data directory, within an hour of the flush";
    return [
      "The recovery is incomplete: the source's log does not include the latest flush.",
      'Before you release any mail, repeat the command with one of these as --from:',
      ...(this.#live.length === 1 ? [member] : []),
      '  scheduled backups, which catch up within backup_log_interval',
      'Without such a source, run helios-cli smtp recover --accept-loss, delete the messages that ' +
        'the mail log shows as sent, and use "queue release".',
    ];
  }

  async #advice(moment: RestorePoint | null): Promise<string> {
    const earlier = await this.#latestFlush(moment);
    if (earlier === null) return 'Use an older backup, or run smtp recover --accept-loss.';
    const { before } = earlier;
    const at = 'index' in before ? before.index : isoTime(before.time);
    return `To undo the flush of ${earlier.time}, repeat the command with --at ${at}.`;
  }

  /** Null if the source lacks that flush, even if it has an earlier one. */
  async #beforeLatestFlush(markers: FlushMarkers): Promise<RestorePoint | null> {
    const flush = await this.#latestFlush(null);
    if (flush === null || (await this.#wasErasedAfter(Date.parse(flush.time), markers))) {
      this.#isPartial = true;
      return null;
    }
    this.#lines.push(`Undoing the flush of ${flush.time}.`);
    return flush.before;
  }

  /** True if the reported loss comes from a later flush than the source's last one, at `time`. */
  async #wasErasedAfter(time: number, markers: FlushMarkers): Promise<boolean> {
    const erased = await markers.lostLists();
    if (erased.length === 0) return false;
    const field = new RegExp(`\\bdb${this.#session.db}=(\\d+)`);
    const known = this.#live.flatMap(
      (info) => field.exec(info.get('helios_flushed_at') ?? '')?.[1] ?? [],
    );
    // A member knows only the flushes that it has applied since its start.
    if (known.length === 0) return this.#endsIntact(erased, markers);
    const end = this.#live.length === 1 ? time : time + SAME_FLUSH_MS;
    return known.some((flushedAt) => Number(flushedAt) > end);
  }

  /** True if some of the erased data is still intact at the end of the source. */
  async #endsIntact(erased: readonly MarkedData[], markers: FlushMarkers): Promise<boolean> {
    let isIntact = false;
    const checks = erased.map(
      (data): RecoveryStep => [
        data === 'queue' ? `{${MESSAGE_QUEUE}}` : '{cluster}',
        async (_backup, saved) => {
          isIntact ||= markers.wasIntactIn(saved, data);
        },
      ],
    );
    // A separate recovery keeps this pass out of the report.
    await new MailRecovery(this.#session, this.#request, this.#live).#runAll(checks, null);
    return isIntact;
  }

  /** The last flush up to `moment`, and the point just before it. */
  async #latestFlush(
    moment: RestorePoint | null,
  ): Promise<{ time: string; before: RestorePoint } | null> {
    const { place, namespace } = this.#request;
    const { db, variable } = this.#session;
    // No command touches this key, so its history has only the commands that affect all keys.
    const events = await keyLog(place, new QueueLayout(namespace).key('flushes'), variable);
    const flushes = events.filter(
      ({ command: [name = ''], db: at, index, time }) =>
        (/^flushall$/i.test(name) || (/^flushdb$/i.test(name) && at === db)) &&
        isWithin({ index, time: Date.parse(time) }, moment),
    );
    const last = flushes.at(-1);
    if (last === undefined) return null;
    if (this.#live.length === 1) return { time: last.time, before: { index: last.index - 1 } };
    const since = Date.parse(last.time) - SAME_FLUSH_MS;
    const { time } = flushes.find((one) => Date.parse(one.time) > since)!;
    return { time, before: { time: Date.parse(time) - 1 } };
  }

  async #runAll(steps: RecoveryStep[], moment: RestorePoint | null): Promise<void> {
    while (steps.length > 0) {
      const [tag] = steps[0]!;
      await this.#runSteps(steps, moment);
      if (steps[0]?.[0] === tag)
        throw new CliError(`the source lacks the shard of ${this.#request.namespace}${tag}`);
    }
  }

  /** Loads the shards one at a time, and runs and removes the `steps` that they can serve. */
  async #runSteps(steps: RecoveryStep[], moment: RestorePoint | null): Promise<void> {
    const { from, place, namespace } = this.#request;
    const { terminal, db } = this.#session;
    const isStored = isBucket(from) || (await hasBackups(place));
    const notePartial = (): void => {
      this.#isPartial = true;
    };
    // The backups of one shard can have the flush before those of another. An --at is binding.
    const onEarlyEnd = this.#request.moment === null ? notePartial : undefined;
    const backups = isStored
      ? await ShardBackups.find(
          place,
          moment,
          this.#live,
          terminal.error,
          isBookkeepingKey,
          onEarlyEnd,
        )
      : null;
    const source = { from, place, moment, skipEntry: [] };
    const runOn: Parameters<typeof loadEachShard>[3] = async (machine, loaded) => {
      const { slots, keyspace } = machine;
      if (backups === null && loaded.endsEarly) notePartial();
      if (loaded.lostTail !== undefined) terminal.error(`Warning: ${loaded.lostTail}`);
      // Before it was added, a shard was an empty cluster that served all slots.
      if (slots.map === null && keyspace.size === 0 && this.#live.length > 1) return;
      const has = ([tag]: RecoveryStep): boolean =>
        slots.map === null || slots.owns(keySlot(namespace + tag));
      if (has(steps[0]!))
        this.#lines.push(`Read ${loaded.from} up to ${isoTime(loaded.last.time)}.`);
      const database = keyspace.databases[db]!;
      const saved: SavedMarkers = {
        field(key, name) {
          const hash = savedValue(database, key);
          return (hash instanceof HashValue ? hash.get(name) : null) ?? null;
        },
        hasScript: (sha) => machine.scripting?.cache.has(sha) ?? false,
      };
      while (steps[0] && has(steps[0])) await steps.shift()![1](database, saved, loaded.last.time);
    };
    await loadEachShard(this.#session, source, backups, runOn, () => steps.length === 0);
  }

  async #mergeLists(backup: Database, before: SavedMarkers, markers: FlushMarkers): Promise<void> {
    const { namespace } = this.#request;
    const store = await this.#session.store();
    const { sealed, suppressions, states } = listKeys(namespace);
    const keys = [sealed, suppressions, states].filter(
      (key) => savedValue(backup, key) !== undefined,
    );
    const lists = new MailListRestore(store, namespace, backup, false);
    const wasLost = MARKED_LISTS.some((list) => markers.wasLostIn(before, list));
    this.#hasEarlierLoss ||= wasLost;
    const merged = await lists.run(keys, () => !this.#isPartial);
    if (merged === null) throw new CliError('recovering mail needs an administrator');
    this.#counts.suppressions = merged.suppressions;

    const hash = savedHash(backup, mailKeys(namespace).limitOverrides);
    const erased = [...hash.values()].flatMap((text) => parseOverride(text) ?? []);
    const overrides = new OverrideStore(store, namespace);
    const current = new Set((await overrides.list()).map((one) => `${one.limit} ${one.target}`));
    const missing = erased.filter((one) => !current.has(`${one.limit} ${one.target}`));
    for (const override of missing) await overrides.set(override);
    await this.#settleLoss(markers, before, 'overrides', erased.length > 0);
    this.#counts.overrides = missing.length;
    this.#lines.push(
      'Restored:',
      ...merged.lines,
      `  ${pluralize(missing.length, 'rate limit override')}`,
    );
  }
}
