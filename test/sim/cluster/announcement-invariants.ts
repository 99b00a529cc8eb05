// Checks the invariants A1 and A2 (see ../README.md) on what leaders announce to followers. It sees
// each announcement at the moment when the core hands it to the links.

import { isJoint } from '../../../src/store/raft/membership.js';
import type { Announcement } from '../../../src/store/raft/messages.js';
import { uuidOf } from '../../../src/store/raft/roster.js';
import type { DurableLog } from './durable-log.js';
import type { SimProcess } from './host.js';

export class AnnouncementInvariants {
  /** Reports a violation; does not return. */
  readonly #fail: (what: string) => never;
  /** The highest announced index, by follower and term. */
  readonly #announced = new Map<string, number>();

  constructor(fail: (what: string) => never) {
    this.#fail = fail;
  }

  watch(process: SimProcess, durable: DurableLog): void {
    const { links } = process.components!;
    const send = links.send.bind(links);
    links.send = (message) => {
      // A process that has lost power in this event sends nothing.
      if (message.type === 'announcement' && process.alive) this.#check(process, durable, message);
      send(message);
    };
  }

  /** A2: `follower` is the first node to commit `index`. */
  checkCommit(follower: string, term: number, index: number): void {
    const announced = this.#announced.get(`${follower}/${term}`) ?? 0;
    if (index > announced) this.#fail(`A2 ${follower} committed ${index}, announced ${announced}`);
  }

  #check(process: SimProcess, durable: DurableLog, message: Announcement): void {
    const { from, to, term, index } = message;
    const violation = violationOf(process, durable, message);
    if (violation !== '') this.#fail(`A1 ${from} announced ${index} to ${to} ${violation}`);
    const key = `${to}/${term}`;
    this.#announced.set(key, Math.max(this.#announced.get(key) ?? 0, index));
  }
}

function violationOf(
  { host, components }: SimProcess,
  durable: DurableLog,
  message: Announcement,
): string {
  const { core, store, readPath } = components!;
  const { leaseReads } = readPath;
  const { voters, roster } = core.membership;
  const synced = Math.max(durable.last, store.snapshot?.index ?? 0);
  if (message.index > synced && !host.damageUnread) return `with only ${synced} on its disk`;
  if (core.membership !== core.committedMembership || isJoint(core.membership)) {
    return 'during a membership change';
  }
  // A leader that has just removed itself has no vote, but a sole voter needs none.
  const votes = voters.includes(core.id) ? 2 : 1;
  const isQuorum = voters.includes(message.to) && votes > voters.length / 2;
  if (!isQuorum) return 'although the two are not a quorum';
  if (message.voterUuid !== uuidOf(roster, message.to)) return 'with the wrong UUID';
  return leaseReads ? 'with lease reads' : '';
}
