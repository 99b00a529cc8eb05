// Forwards administrative requests to the leader. A failed leader may already have executed a
// request, so the copy sent to its successor is marked as a retry. If no successor appears soon,
// the outcome is unknown. Every request gets exactly one response.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { AdminOutcome, AdminRequest, AdminResponse } from '../../peer/admin-codec.js';

export interface LeaderRequestsDeps {
  readonly nodeId: string;
  /** The leader if it can be reached; otherwise empty. */
  readonly leader: () => string;
  readonly execute: (words: readonly string[], again: boolean) => Promise<AdminOutcome>;
  readonly send: (to: string, request: AdminRequest) => void;
  /** Returns a unique message id. */
  readonly newId: () => number;
  readonly clock: Clock;
}

interface Request {
  readonly words: readonly string[];
  readonly resolve: (outcome: AdminOutcome) => void;
  readonly limit: Timer;
  /** The node asked last; empty while there is no leader. */
  to: string;
  /** Id of the last message sent. Responses to earlier messages are ignored. */
  id: number;
  /** True if a failed leader may have executed the request. */
  mayHaveRun: boolean;
  /** The node asked first. */
  first: string;
  /** When the request lost its leader, in monotonic ms. */
  since: number;
}

/** Request timeout. It exceeds the leader's own time limits. */
const REQUEST_TIMEOUT_MS = 30_000;
/** Without a leader for this long there is probably no majority. */
const LEADER_WAIT_MS = 2000;
const REQUESTS_MAX = 64;

const NO_LEADER = refused('no leader is known here; retry later or on another node');

export class LeaderRequests {
  readonly #deps: LeaderRequestsDeps;
  readonly #pending = new Set<Request>();

  constructor(deps: LeaderRequestsDeps) {
    this.#deps = deps;
  }

  /** Never rejects. */
  ask(words: readonly string[]): Promise<AdminOutcome> {
    const { clock, leader } = this.#deps;
    const to = leader();
    if (to === '') return Promise.resolve(NO_LEADER);
    if (this.#pending.size >= REQUESTS_MAX) {
      return Promise.resolve(refused('too many requests are waiting'));
    }
    return new Promise((resolve) => {
      const limit = clock.after(REQUEST_TIMEOUT_MS, () => {
        this.#complete(request, unknown(`${request.to || request.first} did not answer in time`));
      });
      const request: Request = {
        words,
        resolve,
        limit,
        to,
        first: to,
        id: 0,
        mayHaveRun: false,
        since: 0,
      };
      this.#pending.add(request);
      this.#send(request);
    });
  }

  onResponse({ id, ...outcome }: AdminResponse): void {
    for (const request of this.#pending) {
      if (request.id !== id) continue;
      // This node may not know the new leader yet: follow() asks it.
      if (outcome.moved === true) this.#markLeaderLost(request, outcome.outcome === 'unknown');
      else this.#complete(request, outcome);
    }
  }

  /** Retries the requests sent to `nodeId`, since they or their responses may have been lost. */
  linkDown(nodeId: string): void {
    for (const request of this.#pending)
      if (request.to === nodeId) this.#markLeaderLost(request, true);
    this.follow();
  }

  /** Resends pending requests after a leader change. Call periodically. */
  follow(): void {
    if (this.#pending.size === 0) return;
    const { leader, nodeId, clock } = this.#deps;
    const to = leader();
    for (const request of this.#pending) {
      // A locally executed request completes by itself, even if this node is deposed.
      if (request.to === nodeId) continue;
      if (request.to !== '' && request.to !== to) this.#markLeaderLost(request, true);
      if (request.to !== '') continue;
      if (to !== '') this.#retry(request, to);
      else if (clock.monotonic() - request.since > LEADER_WAIT_MS) this.#giveUp(request);
    }
  }

  #send(request: Request): void {
    const { nodeId, execute, send, newId } = this.#deps;
    const id = newId();
    const { words, mayHaveRun: again, to } = request;
    request.id = id;
    if (to === nodeId) {
      void execute(words, again).then((outcome) => this.onResponse({ id, ...outcome }));
    } else {
      send(to, { id, words, again });
    }
  }

  #markLeaderLost(request: Request, mayHaveRun: boolean): void {
    request.to = '';
    request.id = 0;
    request.mayHaveRun ||= mayHaveRun;
    request.since = this.#deps.clock.monotonic();
  }

  #retry(request: Request, to: string): void {
    const [word, target = to] = request.words;
    // The requested transfer of leadership has happened.
    if (word === 'transfer' && request.mayHaveRun && target === to && to !== request.first) {
      this.#complete(request, { outcome: 'done', text: 'OK' });
      return;
    }
    request.to = to;
    this.#send(request);
  }

  #giveUp(request: Request): void {
    const lost = `${request.first} was lost before it answered, and there is no new leader`;
    this.#complete(request, request.mayHaveRun ? unknown(lost) : NO_LEADER);
  }

  #complete(request: Request, outcome: AdminOutcome): void {
    if (!this.#pending.delete(request)) return;
    request.limit.cancel();
    request.resolve(outcome);
  }
}

export function done(text: string): AdminOutcome {
  return { outcome: 'done', text };
}

export function refused(text: string): AdminOutcome {
  return { outcome: 'refused', text };
}

export function unknown(text: string): AdminOutcome {
  return { outcome: 'unknown', text: `${text}; RAFT.LISTPEERS shows whether it was done` };
}
