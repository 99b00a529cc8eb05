// Sends a message along one route: gets a permit from the scheduler, delivers, and passes the
// recipients that are still deferred to the route's fallback smarthost.

import type { Deferral, DeliveryRequest, Permit, Scheduler } from './scheduling/scheduler.js';
import { SendError } from './send-error.js';
import { mergeResults, refusedBy, type SentTo } from './smtp/answers.js';
import type { NextHops } from './smtp/next-hop.js';
import type { OutgoingMessage } from './smtp/sending.js';

export interface AttemptResult {
  readonly is: 'tried';
  readonly result: SentTo;
  /** A server may have the message, so no other server may get it in this attempt. */
  readonly isInDoubt: boolean;
}

type MessageContent = Omit<OutgoingMessage, 'to'>;

export class Dispatcher {
  readonly #scheduler: Scheduler;
  readonly #nextHops: NextHops;

  constructor(scheduler: Scheduler, nextHops: NextHops) {
    this.#scheduler = scheduler;
    this.#nextHops = nextHops;
  }

  async send(request: DeliveryRequest, content: MessageContent): Promise<AttemptResult | Deferral> {
    const first = await this.#sendWithPermit(request, content);
    const { fallback } = request.to;
    if (fallback === undefined) return first;
    if (first.is === 'wait') {
      if (first.pauseMs === 0 || (await this.#nextHops.demandsTls(request.to))) return first;
      const second = await this.#sendWithPermit({ ...request, to: fallback }, content);
      return second.is === 'wait' && second.pauseMs > first.pauseMs ? first : second;
    }
    const { refused } = first.result;
    const recipients = refused.filter(({ code }) => code < 500).map(({ to }) => to);
    if (recipients.length === 0 || first.isInDoubt) return first;
    if (await this.#nextHops.demandsTls(request.to)) return first;
    // The first result has to be recorded even if the store is unavailable for a second permit.
    const next = { ...request, to: fallback, recipients, job: null };
    const second = await this.#sendWithPermit(next, content).catch(() => null);
    if (second?.is !== 'tried') return first;
    const settled = { ...first.result, refused: refused.filter(({ code }) => code >= 500) };
    if (settled.accepted.length + settled.refused.length === 0) return second;
    return { ...second, result: mergeResults([settled, second.result]) };
  }

  async #sendWithPermit(
    request: DeliveryRequest,
    content: MessageContent,
  ): Promise<AttemptResult | Deferral> {
    const { to, recipients } = request;
    let permit: Permit | null = null;
    let result: SentTo;
    try {
      const admitted = await this.#scheduler.admit(request, content.from);
      if (admitted.is === 'wait') return admitted;
      permit = admitted;
      result = await this.#nextHops.send(to, { ...content, to: recipients }, permit.slot.channel);
    } catch (error) {
      if (!(error instanceof SendError)) {
        if (permit !== null) await this.#scheduler.finish(permit);
        throw error;
      }
      const mayBeOurFault = permit === null && error.code === 0;
      const handover = mayBeOurFault ? await this.#scheduler.handOver(request, error) : null;
      if (handover !== null) return handover;
      result = { ...refusedBy(recipients, error), server: error.server || to.name };
    }
    if (to.host !== null && !to.host.isLmtp) {
      const refused = result.refused.map((refusal) => ({ ...refusal, isFromSmarthost: true }));
      result = { ...result, refused };
    }
    const isInDoubt = permit?.slot.channel.isInDoubt ?? false;
    const wait = permit === null ? null : await this.#scheduler.finish(permit);
    const isUntouched =
      !isInDoubt && result.accepted.length === 0 && result.refused.every(({ code }) => code === 0);
    return wait !== null && isUntouched ? wait : { is: 'tried', result, isInDoubt };
  }
}
