// Removes some recipients from a queued or failed message, and leaves it to the others.

import { hash } from 'node:crypto';
import { JOURNAL } from '../../client/jobs/journal.js';
import { queueScript } from '../../client/jobs/lua.js';
import type { JobInfo, JobState, QueueView } from '../../client/jobs/queue-view.js';
import { QueueSteps, type StepOptions } from '../../client/jobs/steps.js';
import { entropyOf, type JobStore } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { encodeEvent } from '../history/events.js';
import { QueueLayout } from '../queue-layout.js';
import type { BodyStore } from './bodies.js';
import { baseEvent } from './entry-events.js';
import type { KeptMail } from './kept-mail.js';
import * as lua from './lua/texts.js';
import { factsFor, type MailPayload, newQueueId } from './queue.js';
import { envelopeOf } from './resend.js';

const replacePayload = queueScript('mail_replace_payload', lua.replacePayload);

interface RemovalOptions extends Partial<StepOptions> {
  readonly prefix: string;
  readonly clock: Clock;
}

type RecipientTest = (to: string) => boolean;

export class RecipientRemoval {
  readonly #store: JobStore;
  readonly #clock: Clock;
  readonly #layout: QueueLayout;
  readonly #steps: QueueSteps;
  readonly #jobs: Pick<QueueView, 'get'>;
  readonly #kept: KeptMail;
  readonly #bodies: BodyStore;

  constructor(
    store: JobStore,
    options: RemovalOptions,
    jobs: Pick<QueueView, 'get'>,
    kept: KeptMail,
    bodies: BodyStore,
  ) {
    this.#store = store;
    this.#clock = options.clock;
    this.#layout = new QueueLayout(options.prefix);
    this.#steps = new QueueSteps(store, this.#layout.messages, options.clock, options);
    this.#jobs = jobs;
    this.#kept = kept;
    this.#bodies = bodies;
  }

  /**
   * False unless the message had such recipients and others too. Also false during an attempt,
   * whose outcome would bring the recipients back, and if the job is in none of the given `states`.
   * If only failed recipients remain, the message fails, so that they can still be resent.
   */
  async remove(
    id: string,
    isRemoved: RecipientTest,
    states?: readonly JobState[],
  ): Promise<boolean> {
    const job = await this.#jobs.get(id);
    const content = job?.payload as MailPayload | null | undefined;
    if (!job || !content || states?.includes(job.place) === false) return false;
    const { facts, failures } = content;
    const isFailed = job.place === 'dead' && failures.length > 0;
    const listed = isFailed ? failures.map(({ to }) => to) : facts.envelope.to;
    const removed = listed.filter(isRemoved);
    const isLast = removed.length === listed.length;
    if (removed.length === 0 || (isLast && (isFailed || failures.length === 0))) return false;
    // The copies go first: afterwards, a repeated command would no longer find the message.
    if (isFailed) await this.#releaseKept(id, content, isRemoved);
    const rest = facts.envelope.to.filter((to) => !isRemoved(to));
    const payload = {
      ...content,
      facts: factsFor(facts, rest),
      failures: isFailed ? failures.filter(({ to }) => !isRemoved(to)) : failures,
    };
    const recorded = facts.isInHistory && !isFailed ? removed : [];
    const events = recorded.map((to) => encodeEvent(baseEvent('deleted', id, facts, to)));
    if (!isLast) return this.#replace(job, payload, events, states);
    // A failed message has no body besides its kept copy.
    const reason = failures.at(-1)!.reason.replace(/\s+/g, ' ');
    if (!(await this.#replace(job, { facts, failures }, events, states, reason))) return false;
    await this.#bodies.releaseDeleted([id]);
    return true;
  }

  async #replace(
    { id, payloadText }: JobInfo,
    payload: MailPayload,
    events: readonly string[],
    states: readonly JobState[] = [],
    failure?: string,
  ) {
    const digest = hash('sha1', payloadText, 'hex');
    const args = [states.join(' '), digest, JSON.stringify(payload)];
    if (failure !== undefined) args.push(failure);
    const keys = [this.#layout.messages.job(id)];
    return (await this.#steps.run(replacePayload, args, keys, [{ id, [JOURNAL]: events }])) === '1';
  }

  async #releaseKept(id: string, { facts }: MailPayload, isRemoved: RecipientTest): Promise<void> {
    const [copy] = await this.#kept.copiesOf([id]);
    for (const batch of copy?.batches ?? []) {
      const envelope = envelopeOf(batch);
      const { kept = [], removed } = Object.groupBy(envelope.to, (to) =>
        isRemoved(to) ? 'removed' : 'kept',
      );
      if (removed === undefined) continue;
      const partOf = (to: readonly string[]): string =>
        JSON.stringify(factsFor({ ...facts, envelope }, to).envelope);
      const restId =
        kept.length === 0 ? batch.id : newQueueId(this.#clock.now(), entropyOf(this.#store));
      if (kept.length > 0)
        await this.#kept.split(id, batch, {
          admitted: partOf(kept),
          rest: partOf(removed),
          restId,
        });
      await this.#kept.release(id, restId);
    }
  }
}
