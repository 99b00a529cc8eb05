// A scripted run. The invariants of checks.ts are checked after every story.

import type { MailWorld, WorldOptions } from '../world.js';

export interface Scenario {
  readonly name: string;
  readonly options?: WorldOptions;
  readonly story: (world: MailWorld) => Promise<void>;
}

/** Mail that is deferred on the schedule would not arrive within a scenario. */
export const NO_RETRY = { retry_schedule: '1h', max_age: '2h' };

/** The recipients of all copies so far, in order. */
export function mailboxesOf({ ledger }: MailWorld): string[] {
  return ledger.copies.map(({ to }) => to);
}

/** The types of a recipient's history events, in order. */
export function historyOf({ view }: MailWorld, to: string): string[] {
  return view.history().flatMap((event) => (event.to === to ? event.type : []));
}

/** How often the nodes have logged one of these events. */
export function timesLogged({ machines }: MailWorld, ...events: readonly string[]): number {
  return machines.flatMap(({ logged }) => logged).filter(({ event }) => events.includes(event))
    .length;
}

/** The rule that the log names for each handover. */
export function handoverRules({ machines }: MailWorld): unknown[] {
  return machines.flatMap(({ logged }) => logged).flatMap(({ fields }) => fields.rule ?? []);
}
