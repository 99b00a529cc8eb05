// Queue inspection and administration for helios-cli and the HTTP APIs. Bodies are read only on
// request.

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { OperationalError } from '../../base/errors.js';
import { classifyReply } from '../../base/protocol/error-replies.js';
import { actionText } from '../../base/reports/audit-text.js';
import { checkIdentifier } from '../../client/jobs/job.js';
import { JOURNAL, type Journaled } from '../../client/jobs/journal.js';
import { JobQueue } from '../../client/jobs/queue.js';
import { ONLY_IN } from '../../client/jobs/queue-admin.js';
import type { JobOutline, JobState } from '../../client/jobs/queue-view.js';
import { type JobStore, nullIfDenied } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { loginScopeOf } from '../address/login-scope.js';
import { encodeEvent } from '../history/events.js';
import { type MessageFilter, messageMatcher } from '../history/message-filter.js';
import { MailHistory } from '../history/reader.js';
import type { WaitingEntry } from '../history/timeline.js';
import { headerOf } from '../message/message-head.js';
import { queueIdOf } from '../message/queue-uuid.js';
import { MESSAGE_QUEUE } from '../queue-layout.js';
import { BodyStore, PartMissingError } from './bodies.js';
import { type CountedDomains, QueueCensus } from './census.js';
import { destinationOfGroup } from './destination-names.js';
import { readOverview } from './destination-overview.js';
import { restrictedDestinations, resumeDestinations } from './destination-status.js';
import { DomainAges, domainsOf, type SummarySide, summarize } from './domain-ages.js';
import { baseEvent } from './entry-events.js';
import { handoverOf } from './handover-format.js';
import { type KeptBatch, KeptMail } from './kept-mail.js';
import type {
  DestinationOverview,
  DestinationStatus,
  MailDetails,
  MailEntry,
  MailList,
  MailState,
} from './mail-entry.js';
import { nextAttemptAt, withoutBudgetDueTime } from './next-attempt.js';
import { deletePauses, pausesAffecting } from './pause-records.js';
import { readPayloads, withPayloads } from './payload-reader.js';
import type { MailPayload } from './queue.js';
import { QueueScan } from './queue-scan.js';
import { RecipientRemoval } from './recipient-removal.js';
import { Removals } from './removals.js';
import {
  envelopeOf,
  MailResender,
  type OnResendRefused,
  type ResendChoice,
  resendableBatches,
} from './resend.js';
import { describeSearched, recipientMatcher } from './searched-recipients.js';

const TO_MAIL_STATE = {
  ready: 'incoming',
  leased: 'active',
  delayed: 'deferred',
  held: 'hold',
  dead: 'failed',
} as const satisfies Record<JobState, MailState>;

const JOB_STATES = Object.keys(TO_MAIL_STATE) as readonly JobState[];

export const MAIL_STATES: readonly MailState[] = Object.values(TO_MAIL_STATE);

function jobStatesOf(states: readonly MailState[]): JobState[] {
  return JOB_STATES.filter((each) => states.includes(TO_MAIL_STATE[each]));
}

export interface MailFilter extends MessageFilter {
  /** Default: every state except `failed`. */
  readonly states?: readonly MailState[];
  readonly olderThanMs?: number;
  /** Only kept mail whose bounce has failed, by default in any state. */
  readonly unreported?: boolean;
  /** With `unreported`: only the recipients to whom a resend may deliver. */
  readonly resendable?: boolean;
  /** Only the notices that quote mail of this login. */
  readonly quotedLogin?: string;
  /** Only these messages. */
  readonly ids?: readonly string[];
}

/** The options of helios-cli, or the fields of a request. */
interface MailFilterInput extends MessageFilter {
  readonly state?: readonly MailState[] | undefined;
  /** In ms. */
  readonly older?: number | undefined;
  readonly unreported?: 'true' | true | undefined;
  readonly resendable?: true | undefined;
}

/** Has a property only for each condition that was given. */
export function filterOf(input: MailFilterInput): MailFilter {
  const { state: states, from, to, login, older: olderThanMs, resendable } = input;
  const unreported = (input.unreported ?? resendable) && true;
  const given = { states, from, to, login, olderThanMs, unreported, resendable };
  return Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
}

/** The filter of a bulk change. Null if the input has neither a condition nor `all`. */
export function bulkFilterOf(input: MailFilterInput, all: boolean): MailFilter | null {
  const filter = filterOf(input);
  return all || Object.keys(filter).length > 0 ? filter : null;
}

export const MAIL_CHANGES = ['retry', 'hold', 'release', 'delete', 'resend'] as const;
export type MailChange = (typeof MAIL_CHANGES)[number];

/** Describes a change for the audit log. */
export function changeText(
  what: MailChange,
  input: MailFilterInput,
  ids?: readonly string[],
): string {
  return actionText(
    `${what} mail`,
    { ...input, older: input.older && `${input.older / 1000}s` },
    ids,
  );
}

const PENDING_STATES: readonly MailState[] = ['incoming', 'active', 'deferred', 'hold'];
const DEFAULT_STATES: Readonly<Record<Exclude<MailChange, 'delete'>, readonly MailState[]>> = {
  retry: ['deferred'],
  hold: ['incoming', 'active', 'deferred'],
  release: ['hold'],
  resend: MAIL_STATES,
};

const TIMEOUT_MS = 10_000;
/** The jobs and events of one script call, which keeps all other clients waiting. */
const STEP_ITEMS_MAX = 400;
/** The latest pauses, which include those that are still running. */
const PAUSES_READ_MAX = 1_000;
const IDS_PER_PAGE = 500;
const CONCURRENT_CHANGES = 32;
const EVENT_OF_CHANGE = {
  hold: 'held',
  release: 'released',
  remove: 'deleted',
  removeIdle: 'deleted',
} as const;

type JobSummary = Pick<JobOutline, 'id' | 'place' | 'tries' | 'at' | 'reason'>;

interface FoundMessage {
  readonly job: JobSummary;
  readonly content: MailPayload | null;
  readonly body: AsyncGenerator<Buffer> | null;
}

export class QueueControl {
  readonly #jobs: JobQueue;
  readonly #bodies: BodyStore;
  readonly #kept: KeptMail;
  readonly #resender: MailResender;
  readonly #removals: Removals;
  readonly #census: QueueCensus;
  readonly #recipientRemoval: RecipientRemoval;
  readonly #clock: Clock;
  readonly #store: JobStore;
  readonly #prefix: string;
  /** The destinations that are throttled or paused. */
  readonly destinations: () => Promise<DestinationStatus[]>;
  /** The `limit` worst destinations. */
  readonly overview: (limit: number) => Promise<DestinationOverview>;
  readonly history: MailHistory;

  constructor(store: JobStore, prefix: string, clock: Clock) {
    const options = { prefix, timeoutMs: TIMEOUT_MS, clock };
    this.#jobs = new JobQueue(store, MESSAGE_QUEUE, options);
    this.#bodies = new BodyStore(store, options);
    this.#kept = new KeptMail(store, prefix, clock);
    this.#resender = new MailResender(store, options, this.#bodies, this.#kept);
    this.#removals = new Removals(store, prefix);
    this.#census = new QueueCensus(store, prefix);
    this.#recipientRemoval = new RecipientRemoval(
      store,
      options,
      this.#jobs.admin,
      this.#kept,
      this.#bodies,
    );
    this.#clock = clock;
    this.#store = store;
    this.#prefix = prefix;
    this.destinations = () => restrictedDestinations(store, prefix);
    this.overview = (limit) => readOverview(store, prefix, limit);
    this.history = new MailHistory(store, prefix, clock, (ids) => this.#waitingRecipients(ids));
  }

  /** The oldest messages, at most `limit`. */
  async list(filter: MailFilter, limit: number, scan?: QueueScan): Promise<MailList> {
    let kept = new Map<string, MailEntry>();
    let total = 0;
    for await (const entries of this.#scanPages(filter, scan)) {
      total += entries.length;
      for (const entry of entries) kept.set(entry.id, entry);
      if (kept.size > 2 * limit) kept = oldestOf(kept, limit);
    }
    const oldest = await this.#withNextAttempts([...oldestOf(kept, limit).values()]);
    const messages = await describeSearched(oldest, filter.to, this.history);
    return { total: Math.max(total, messages.length), messages };
  }

  /** The failed recipients that can be resent while others of their message wait, oldest first. */
  async partlyFailed(filter: MailFilter): Promise<MailEntry[]> {
    const { to: search, ...anyRecipient } = filter;
    const waiting = {
      ...anyRecipient,
      states: PENDING_STATES,
      ids: await this.#kept.waitingJobs(),
    };
    const found: MailEntry[] = [];
    for await (const page of this.#scanPages(waiting)) {
      const entries = page.filter((entry) => isKeptFor(entry, filter));
      const contents = await this.#readablePayloads(entries.map(({ id }) => id));
      for (const [at, entry] of entries.entries()) {
        const { to } = entry.kept!;
        const reason = failureReason(contents[at], to.filter(recipientMatcher(search))) ?? '';
        found.push({ ...entry, state: 'failed', to, at: null, reason, isPartlyFailed: true });
      }
    }
    found.sort((a, b) => a.receivedAt - b.receivedAt);
    return describeSearched(found, search, this.history);
  }

  async ids(filter: MailFilter, scan: QueueScan): Promise<string[]> {
    const ids: string[] = [];
    for await (const entries of this.#scanPages(filter, scan))
      ids.push(...entries.map(({ id }) => id));
    return ids;
  }

  /** Counts messages by state. A message counts once per destination. */
  async counts(): Promise<Record<MailState, number>> {
    const stats = await this.#jobs.admin.stats();
    const { ready: incoming, leased: active, delayed: deferred, held: hold, dead: failed } = stats;
    return { incoming, active, deferred, hold, failed };
  }

  /** Lists the messages due next, or the latest failures, without scanning the whole queue. */
  async next(states: readonly MailState[], limit: number): Promise<MailEntry[]> {
    const { admin } = this.#jobs;
    const now = this.#clock.now();
    const entries: MailEntry[] = [];
    for (const place of jobStatesOf(states)) {
      const left = limit - entries.length;
      if (left <= 0) break;
      const ids = await admin.ids(place, { limit: left, newestFirst: place === 'dead' });
      const { jobs, contents } = await withPayloads(admin, await admin.outlines(ids));
      entries.push(...(await this.#entriesOf(jobs, contents, now)));
    }
    return this.#withNextAttempts(entries);
  }

  async show(id: string): Promise<MailDetails | null> {
    const found = await this.#find(id);
    if (found === null) return null;
    const { job, content, body } = found;
    const { clientIp: client = '', helo = '', node = '' } = content?.facts ?? {};
    const first = await body?.next();
    const header =
      first === undefined || first.done === true ? '' : headerOf(first.value).toString('utf8');
    const { failures = [] } = content ?? {};
    const entries = await this.#entriesOf([job], [content], this.#clock.now());
    const [entry] = await this.#withNextAttempts(entries);
    const { rule } = handoverOf({ reason: job.reason, payload: content });
    return {
      ...entry!,
      ...(rule && { handover: rule }),
      client,
      helo,
      node,
      failures,
      header,
    };
  }

  /** The message as it was received. Null if there is none, or if it failed and is not kept. */
  async body(id: string): Promise<AsyncIterable<Buffer> | null> {
    return (await this.#find(id))?.body ?? null;
  }

  /**
   * Resolves with whether each message was changed. `retry` is for deferred messages, `release` for
   * those on hold. An active message can be held or deleted only once its lease has expired.
   * With `login`, the caller acts for that login alone.
   */
  async change(
    what: MailChange,
    ids: readonly string[],
    onRefused?: OnResendRefused,
    login?: string,
  ): Promise<boolean[]> {
    for (const id of ids) checkIdentifier('id', id);
    const endPausesOf = await this.#beginEndingPauses(what, login);
    const changed: boolean[] = [];
    for (let at = 0; at < ids.length; at += IDS_PER_PAGE) {
      const page = ids.slice(at, at + IDS_PER_PAGE).map(queueIdOf);
      await endPausesOf(page);
      changed.push(...(await this.#applyChange(what, page, 'id', onRefused)));
    }
    return changed;
  }

  /**
   * A retry or a release ends all pauses. For a login, it ends only those at the destinations of
   * the messages that are passed to the returned function, and none of another login.
   */
  async #beginEndingPauses(
    what: MailChange,
    login: string | undefined,
  ): Promise<(ids: readonly string[]) => Promise<void>> {
    const endsPauses = what === 'retry' || what === 'release';
    if (endsPauses && login === undefined) await resumeDestinations(this.#store, this.#prefix);
    const pauses =
      endsPauses && login !== undefined
        ? await pausesAffecting(this.#store, this.#prefix, loginScopeOf(login)).catch(nullIfDenied)
        : null;
    return async (ids) => {
      if (!pauses?.size) return;
      const jobs = await this.#jobs.admin.outlines(ids);
      const names = [...new Set(jobs.map(({ group }) => destinationOfGroup(group)))];
      const fields = names.flatMap((name) => pauses.get(name) ?? []);
      for (const name of names) pauses.delete(name);
      await deletePauses(this.#store, this.#prefix, fields).catch(nullIfDenied);
    };
  }

  /** With `states`, a message that has left them is skipped. A resend takes kept mail in any state. */
  async #applyChange(
    what: MailChange,
    ids: readonly string[],
    choice: ResendChoice,
    onRefused?: OnResendRefused,
    states?: readonly JobState[],
  ): Promise<boolean[]> {
    if (what === 'resend') {
      const limit = concurrencyLimit(CONCURRENT_CHANGES);
      return Promise.all(
        ids.map((id) => limit(() => this.#resender.resend(id, choice, onRefused))),
      );
    }
    if (what === 'retry') return this.#jobs.admin[ONLY_IN](states).hurry(ids);
    if (what === 'delete') return this.#delete('removeIdle', ids, states);
    return this.#changeAndRecord(what, ids, states);
  }

  async #changeAndRecord(
    change: keyof typeof EVENT_OF_CHANGE,
    ids: readonly string[],
    states: readonly JobState[] | undefined,
  ): Promise<boolean[]> {
    const contents = await this.#readablePayloads(ids);
    const steps: Journaled[][] = [];
    let room = 0;
    for (const [at, id] of ids.entries()) {
      const facts = contents[at]?.facts;
      const isRecorded = facts?.isInHistory === true && ids.indexOf(id) === at;
      const events = isRecorded
        ? facts.envelope.to.map((to) => baseEvent(EVENT_OF_CHANGE[change], id, facts, to))
        : [];
      if (room <= events.length) {
        steps.push([]);
        room = STEP_ITEMS_MAX;
      }
      steps.at(-1)!.push({ id, [JOURNAL]: events.map(encodeEvent) });
      room -= 1 + events.length;
    }
    // Concurrent steps would share a log entry, and the store would run them without a break.
    const changed: boolean[] = [];
    const admin = this.#jobs.admin[ONLY_IN](states);
    for (const jobs of steps) changed.push(...(await admin[JOURNAL](change, jobs)));
    return changed;
  }

  /** Null for a message that cannot be read, which an operator must still be able to change. */
  async #readablePayloads(ids: readonly string[]): Promise<(MailPayload | null)[]> {
    try {
      return await readPayloads(
        this.#jobs.admin,
        ids.map((id) => ({ id })),
      );
    } catch (error) {
      // The store is unavailable or slow, which says nothing about the message.
      if (error instanceof OperationalError || classifyReply(error) !== 'permanent') throw error;
      if (ids.length === 1) return [null];
      return (await Promise.all(ids.map((id) => this.#readablePayloads([id])))).flat();
    }
  }

  async #waitingRecipients(ids: readonly string[]): Promise<WaitingEntry[]> {
    const entries: WaitingEntry[] = [];
    for await (const page of this.#jobPages({ ids })) {
      const jobs = page.filter(({ place }) => place !== 'dead');
      const contents = await readPayloads(this.#jobs.admin, jobs);
      for (const [at, { id, place }] of jobs.entries()) {
        entries.push({ id, to: contents[at]?.facts.envelope.to ?? [], isHeld: place === 'held' });
      }
    }
    return entries;
  }

  /** Deletes even active messages, which may still be delivered. For the purge of a login. */
  erase(ids: readonly string[]): Promise<boolean[]> {
    return this.#delete('remove', ids);
  }

  /** Frees large bodies at once: operators delete mail to make room. */
  async #delete(
    how: 'remove' | 'removeIdle',
    ids: readonly string[],
    states?: readonly JobState[],
  ): Promise<boolean[]> {
    const removed = await this.#changeAndRecord(how, ids, states);
    const jobs = ids.filter((_, at) => removed[at]);
    await this.#bodies.releaseDeleted(jobs);
    await this.#kept.delete(jobs);
    await this.#removals.add(jobs);
    if (jobs.length > 0) await this.#census.noteDeletion();
    return removed;
  }

  /**
   * Deletes the matching messages; with `to`, only their matching recipients. `active` lists those
   * that stay because a node is delivering them.
   */
  async deleteAll(
    filter: MailFilter,
    onProgress: (count: number) => void = () => {},
  ): Promise<{ changed: number; active: string[] }> {
    // Dismissing a failure must not delete the recipients that are still being retried.
    const states = filter.states ?? (filter.unreported ? ['failed' as const] : PENDING_STATES);
    const expected = jobStatesOf(states);
    const isRemoved = recipientMatcher(filter.to);
    const inTurn = concurrencyLimit(CONCURRENT_CHANGES);
    const missed = new Set<string>();
    let changed = 0;
    for await (const entries of this.#scanPages({ ...filter, states })) {
      const { whole = [], partial = [] } = Object.groupBy(entries, ({ to, kept }) =>
        [...to, ...(kept?.to ?? [])].every(isRemoved) ? 'whole' : 'partial',
      );
      const ids = [...whole, ...partial].map(({ id }) => id);
      const results = [
        ...(await this.#delete('removeIdle', ids.slice(0, whole.length), expected)),
        ...(await Promise.all(
          partial.map(({ id }) =>
            inTurn(() => this.#recipientRemoval.remove(id, isRemoved, expected)),
          ),
        )),
      ];
      if (partial.length > 0) await this.#census.noteDeletion();
      for (const id of ids.filter((_, at) => !results[at])) missed.add(id);
      changed += results.filter(Boolean).length;
      onProgress(changed);
    }
    // The other missed messages have been delivered meanwhile, or have left the states.
    const left = { to: filter.to, states: [...states, 'active' as const], ids: [...missed] };
    return { changed, active: await this.ids(left, new QueueScan()) };
  }

  /** Changes all matching messages and returns their count. */
  async changeAll(
    what: MailChange,
    filter: MailFilter,
    onProgress: (count: number) => void = () => {},
    onRefused?: OnResendRefused,
  ): Promise<number> {
    if (what === 'delete') return (await this.deleteAll(filter, onProgress)).changed;
    const endPausesOf = await this.#beginEndingPauses(what, filter.login);
    const states = filter.states ?? DEFAULT_STATES[what];
    const { to: _, ...anyRecipient } = filter;
    let count = 0;
    for await (const entries of this.#scanPages({
      ...(what === 'resend' ? anyRecipient : filter),
      states,
    })) {
      const ids = entries
        .filter((entry) => what !== 'resend' || isKeptFor(entry, filter))
        .map(({ id }) => id);
      await endPausesOf(ids);
      const changed = await this.#applyChange(
        what,
        ids,
        choiceOf(filter),
        onRefused,
        jobStatesOf(states),
      );
      count += changed.filter(Boolean).length;
      onProgress(count);
    }
    return count;
  }

  /**
   * The domains of recipients, or of senders, with most messages first. Without a filter or a scan,
   * the figures of a long queue are those of the last census.
   */
  async summary(filter: MailFilter, by: SummarySide, scan?: QueueScan): Promise<CountedDomains> {
    const isWhole = Object.keys(filter).length === 0 && scan === undefined;
    const saved = isWhole ? await this.#census.readDomains(by) : null;
    if (saved !== null) return saved;
    const ages = new DomainAges(this.#clock.now());
    for await (const entries of this.#scanPages(filter, scan)) {
      for (const { from, to, receivedAt } of entries)
        ages.add(domainsOf(by === 'to' ? to : [from]), receivedAt);
    }
    return { domains: summarize(ages.saved) };
  }

  /** Scans the queue, unordered. */
  async *#scanPages(filter: MailFilter, scan = new QueueScan()): AsyncGenerator<MailEntry[]> {
    const states = filter.states ?? (filter.unreported ? MAIL_STATES : PENDING_STATES);
    const now = this.#clock.now();
    const matches = messageMatcher(filter);
    for await (const page of this.#jobPages(filter, scan)) {
      const wanted = page.filter((job) => states.includes(stateOf(job, now)));
      const { jobs, contents } = await withPayloads(this.#jobs.admin, wanted);
      const entries = await this.#entriesOf(jobs, contents, now, filter);
      yield entries.filter((entry, at) => {
        // The login of a damaged message is unknown.
        if (filter.login !== undefined && contents[at] === null) return false;
        if (filter.quotedLogin && filter.quotedLogin !== contents[at]?.facts.quotedLogin)
          return false;
        if (filter.unreported && !entry.kept?.isUnreported) return false;
        return now - entry.receivedAt >= (filter.olderThanMs ?? 0) && matches(entry);
      });
    }
  }

  async *#jobPages(
    { ids }: MailFilter,
    scan = new QueueScan(),
  ): AsyncGenerator<readonly JobOutline[]> {
    const { admin } = this.#jobs;
    if (ids !== undefined) {
      for (let at = 0; at < ids.length; at += IDS_PER_PAGE)
        yield await admin.outlines(ids.slice(at, at + IDS_PER_PAGE).map(queueIdOf));
      return;
    }
    // HSCAN can repeat a message while the queue shrinks.
    const seen = new Set<string>();
    for (let hasMore = true; hasMore;) {
      const { jobs, next } = await admin.scan(scan.cursor);
      yield jobs.filter(({ id }) => !seen.has(id) && seen.add(id));
      hasMore = scan.advance(next, jobs.length);
    }
  }

  async #find(given: string): Promise<FoundMessage | null> {
    const id = queueIdOf(given);
    const job = await this.#jobs.admin.get(id);
    const content = job?.payload as MailPayload | null;
    if (job === null) return null;
    if (job.place !== 'dead') return { job, content, body: this.#readBody(content) };
    const [copy] = await this.#kept.copiesOf([id]);
    return { job, content, body: copy ? this.#kept.body(id, copy) : null };
  }

  async #entriesOf(
    jobs: readonly JobSummary[],
    contents: readonly (MailPayload | null)[],
    now: number,
    filter: MailFilter = {},
  ): Promise<MailEntry[]> {
    const failed = jobs.filter((_, at) => contents[at]?.failures?.length).map(({ id }) => id);
    const copies = new Map(
      (await this.#kept.copiesOf(failed)).map((copy, at) => [failed[at], copy]),
    );
    const isSearched = filter.to === undefined ? undefined : recipientMatcher(filter.to);
    return jobs.map((job, at) =>
      withKept(
        entryOf(job, contents[at] ?? null, now, isSearched),
        resendableBatches(copies.get(job.id), contents[at], choiceOf(filter)),
      ),
    );
  }

  /** Corrects the times of deferred mail whose destination is paused. */
  async #withNextAttempts(listed: MailEntry[]): Promise<MailEntry[]> {
    const entries = listed.map(withoutBudgetDueTime);
    const deferred = entries.filter(({ state }) => state === 'deferred').map(({ id }) => id);
    if (deferred.length === 0) return entries;
    const pauses = await restrictedDestinations(this.#store, this.#prefix, PAUSES_READ_MAX).catch(
      nullIfDenied,
    );
    if (!pauses?.some(({ state }) => state === 'paused')) return entries;
    const jobs = new Map<string, JobOutline>();
    for await (const page of this.#jobPages({ ids: deferred })) {
      for (const job of page) jobs.set(job.id, job);
    }
    return entries.map((entry) => {
      const job = jobs.get(entry.id);
      if (job === undefined || entry.at === null) return entry;
      return { ...entry, at: nextAttemptAt(job, entry.at, pauses) };
    });
  }

  /** Yields the body, stopping at the first missing part. */
  async *#readBody(content: MailPayload | null): AsyncGenerator<Buffer> {
    const { body, large } = content ?? {};
    if (body !== undefined) yield Buffer.from(body, 'base64');
    try {
      if (large !== undefined) yield* this.#bodies.read(large);
    } catch (error) {
      if (!(error instanceof PartMissingError)) throw error;
    }
  }
}

function oldestOf(entries: ReadonlyMap<string, MailEntry>, limit: number): Map<string, MailEntry> {
  const sorted = [...entries].sort(([, a], [, b]) => a.receivedAt - b.receivedAt);
  return new Map(sorted.slice(0, limit));
}

/** A due message is reported as ready, although it stays `delayed` until a worker polls. */
function stateOf({ place, at }: JobSummary, now: number): MailState {
  return TO_MAIL_STATE[place === 'delayed' && (at ?? 0) <= now ? 'ready' : place];
}

function entryOf(
  job: JobSummary,
  content: MailPayload | null,
  now: number,
  isSearched?: (to: string) => boolean,
): MailEntry {
  const { id, tries, at } = job;
  const { envelope, sizeBytes = 0, receivedAt = 0, user = '' } = content?.facts ?? {};
  const { from = '', to: pending = [] } = envelope ?? {};
  const failures = job.place === 'dead' ? (content?.failures ?? []) : [];
  const to = failures.length > 0 ? failures.map((failure) => failure.to) : pending;
  const hasOthers = isSearched !== undefined && failures.length > 0 && !to.every(isSearched);
  const reason = (hasOthers && failureReason(content, to.filter(isSearched))) || job.reason;
  const rest = { user, bytes: sizeBytes, receivedAt, attempts: tries, at };
  const damage = content === null ? 'its data in the store is missing or damaged' : reason;
  return { id, state: stateOf(job, now), from, to, ...rest, reason: damage };
}

/** Why the first of these recipients has failed. */
function failureReason(
  content: MailPayload | null | undefined,
  [first]: readonly string[],
): string | undefined {
  return content?.failures.find(({ to }) => to === first)?.reason;
}

function withKept(entry: MailEntry, batches: readonly KeptBatch[]): MailEntry {
  if (batches.length === 0) return entry;
  const to = batches.flatMap((batch) => envelopeOf(batch).to);
  return {
    ...entry,
    kept: { to, isUnreported: batches.some(({ state }) => state === 'unreported') },
  };
}

function choiceOf({ resendable }: MailFilter): ResendChoice {
  return resendable ? 'resendable' : 'filter';
}

function isKeptFor(entry: MailEntry, { to }: MailFilter): boolean {
  return entry.kept !== undefined && messageMatcher({ to })({ ...entry, to: entry.kept.to });
}
