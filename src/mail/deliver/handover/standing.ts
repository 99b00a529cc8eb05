// This node's standing in one place: at a destination, for one sender there, or on a route.
//
//   healthy -> refused   three recipients are refused in a row
//   either  -> suspect   a peer delivers a message that failed here: a rescue
//   suspect -> sick      the third rescue, or one that is conclusive
//   any     -> healthy   this node delivers there

import { hash } from 'node:crypto';

export type StandingState = 'healthy' | 'refused' | 'suspect' | 'sick';

/** This many failures in a row are no coincidence. */
export const RUN_LENGTH = 3;
/** What a node has concluded is tested again after this time at the latest. */
export const MEMORY_MS = 3_600_000;
const CONFIRMATIONS_MAX = 5;
/** A peer's heartbeat reports the result of a trial within this time. */
const TRIAL_MS = 10_000;

export class NodeStanding {
  /** The name of the place in heartbeats, which is equal on all nodes. */
  readonly digest: string;
  #state: StandingState = 'healthy';
  #healthyAt = -1;
  readonly #refused = new Set<string>();
  readonly #rescued = new Set<string>();
  #confirmed = { count: 0, at: 0 };
  #trial: { readonly at: number; readonly backoffMs: number } | null = null;

  constructor(name: string) {
    this.digest = hash('sha1', name, 'base64url').slice(0, 8);
  }

  get state(): StandingState {
    return this.#state;
  }

  wasHealthySince(at: number): boolean {
    return this.#healthyAt >= at;
  }

  becomeHealthy(now: number): void {
    this.#state = 'healthy';
    this.#healthyAt = now;
    this.#refused.clear();
    this.#rescued.clear();
    this.#confirmed.count = 0;
  }

  noteRefusal(recipient: string): void {
    if (this.#state === 'healthy' && this.#refused.add(recipient).size >= RUN_LENGTH)
      this.#state = 'refused';
  }

  /** Rescues with the same `subject` count once. */
  noteRescue(subject: string, failedAt: number, isConclusive = false): void {
    this.#trial = null;
    this.#confirmed.count = 0;
    if (this.#state === 'sick' || this.wasHealthySince(failedAt)) return;
    this.#state =
      isConclusive || this.#rescued.add(subject).size >= RUN_LENGTH ? 'sick' : 'suspect';
  }

  /** Two nodes have been refused for the same recipient. */
  noteConfirmation(now: number): void {
    const { count, at } = this.#confirmed;
    if (this.#refused.size > 0)
      this.#confirmed = { count: now - at < MEMORY_MS ? count + 1 : 1, at: now };
  }

  isConfirmed(now: number): boolean {
    return this.#confirmed.count >= CONFIRMATIONS_MAX && now - this.#confirmed.at < MEMORY_MS;
  }

  trialAt(now: number): 'due' | 'awaits verdict' | 'backs off' {
    const last = this.#trial;
    if (last === null || now >= last.at + last.backoffMs) return 'due';
    const isOpen = last.backoffMs === TRIAL_MS && !this.wasHealthySince(last.at);
    return isOpen ? 'awaits verdict' : 'backs off';
  }

  noteTrial(at: number): void {
    if (this.trialAt(at) !== 'due') return;
    const last = this.#trial;
    const isRepeat = last !== null && at - last.at < 2 * MEMORY_MS;
    this.#trial = { at, backoffMs: isRepeat ? Math.min(2 * last.backoffMs, MEMORY_MS) : TRIAL_MS };
  }
}
