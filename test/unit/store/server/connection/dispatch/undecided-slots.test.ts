// Requests wait for the decision about a migration, but not forever.

import { expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../../../../src/store/commands/spec.js';
import { Undecided } from '../../../../../../src/store/machine/sharding/slot-guard.js';
import { UndecidedSlots } from '../../../../../../src/store/server/connection/dispatch/undecided-slots.js';
import type { Server } from '../../../../../../src/store/server/server.js';
import { SlotMigration } from '../../../../../../src/store/server/sharding/slot-migration.js';
import { FakeClock } from '../../fake-server.js';
import { hostOf, twoShards } from '../../sharding/two-shards.js';

/** Node's timers can fire up to a millisecond before the monotonic clock says that they are due. */
class EarlyClock extends FakeClock {
  override after(ms: number, run: () => void) {
    return super.after(ms - 1, run);
  }
}

it.each(['source', 'target'] as const)(
  'ends the wait on a %s that starts with an undecided migration, even if the timer is early',
  async (role) => {
    const [source, target] = twoShards(FEATURE_LEVEL);
    const { machine } = { source, target }[role];
    const seen: unknown[] = [];
    const host = hostOf(source, target, () => {
      if (!machine.slots.isUndecided || seen.length > 0) return;
      const clock = new EarlyClock();
      const server = {
        clock,
        group: { machine },
        gates: { recheck: () => seen.push('requests resume') },
      };
      const undecided = new UndecidedSlots(server as unknown as Server);
      undecided.answerLater(new Undecided(-1), ({ code }) => seen.push(code));
      clock.advance(4000);
      seen.splice(0, seen.length, undecided.mayWait);
      clock.advance(2000);
      seen.push(undecided.mayWait);
    });

    await host.write('move', 'B', '0');
    await new SlotMigration(host).run();

    expect(seen.slice(0, 4)).toEqual([true, 'TRYAGAIN', 'requests resume', false]);
  },
);
