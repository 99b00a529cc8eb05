// Counts the other members that have applied an entry, for WAIT. A member can have an entry on its
// disk well before it applies it, and a local read there would still return the old value.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { Group } from '../../replica/group.js';

/** How often unanswered members are asked again, and departed clients are noticed. */
const RETRY_MS = 100;

interface AppliedWatcher {
  readonly index: number;
  readonly run: (members: number) => boolean;
}

export class AppliedWatch {
  readonly #group: Pick<Group, 'membership' | 'reports'>;
  readonly #clock: Clock;
  readonly #watchers = new Set<AppliedWatcher>();
  /** The applied index that each member has reported last. */
  readonly #reported = new Map<string, number>();
  /** The highest index about which each member is being asked. */
  readonly #asked = new Map<string, number>();
  #retry: Timer | null = null;

  constructor(group: Pick<Group, 'membership' | 'reports'>, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /** The members that are known to have applied `index`. Asks the others, for a later call. */
  count(index: number): number {
    const ids = this.#connectedIds();
    this.#ask(ids, index);
    return this.#countAmong(ids, index);
  }

  /** The number of other members that can be asked. */
  get connected(): number {
    return this.#connectedIds().length;
  }

  /** Calls `run` whenever the result of `count` may have changed, until `run` returns true. */
  follow(index: number, run: (members: number) => boolean): void {
    this.#watchers.add({ index, run });
    this.#scheduleRetry();
  }

  /** Forgets the reports of disconnected members, which may restart with less data. */
  #connectedIds(): string[] {
    const { uuid: own, members } = this.#group.membership();
    const ids = members.flatMap(({ id, uuid, connected }) => (connected && uuid !== own ? id : []));
    for (const id of this.#reported.keys()) if (!ids.includes(id)) this.#reported.delete(id);
    return ids;
  }

  #countAmong(ids: readonly string[], index: number): number {
    return ids.filter((id) => (this.#reported.get(id) ?? 0) >= index).length;
  }

  #ask(ids: readonly string[], index: number): void {
    for (const id of ids) {
      if (Math.max(this.#reported.get(id) ?? 0, this.#asked.get(id) ?? 0) >= index) continue;
      this.#asked.set(id, index);
      void this.#group.reports.awaitApplied(id, index).then((applied) => {
        if (this.#asked.get(id) === index) this.#asked.delete(id);
        if (applied === null) return;
        this.#reported.set(id, applied);
        if (this.#watchers.size > 0) this.#notify(this.#connectedIds());
      });
    }
  }

  #notify(ids: readonly string[]): void {
    for (const watcher of this.#watchers) {
      if (watcher.run(this.#countAmong(ids, watcher.index))) this.#watchers.delete(watcher);
    }
  }

  #scheduleRetry(): void {
    this.#retry ??= this.#clock.after(RETRY_MS, () => {
      this.#retry = null;
      const ids = this.#connectedIds();
      this.#notify(ids);
      let highest = 0;
      for (const { index } of this.#watchers) highest = Math.max(highest, index);
      this.#ask(ids, highest);
      if (this.#watchers.size > 0) this.#scheduleRetry();
    });
  }
}
