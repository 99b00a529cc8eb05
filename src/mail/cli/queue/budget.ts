// `queue budget`: overrides the warm-up budget of a source address.

import { canonicalIp } from '../../../base/addresses/ip-address.js';
import { pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { Subcommand } from '../../../cli/frame/subcommand.js';
import { systemClock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import { SlotStore } from '../../deliver/scheduling/slot-store.js';
import { budgetField } from '../../queue/warm-up-budgets.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

const TIMEOUT_MS = 10_000;
const RELEASE_ROUNDS_MAX = 20;
const RELEASE_WAIT_MS_MAX = 1_000;

export const BUDGET_SUBCOMMAND: Subcommand = {
  name: 'queue budget',
  args: '<address> <provider> <recipients>',
  help: 'fix a daily warm-up budget; "auto" lets it adjust again',
  options: [NAMESPACE],
  audit: (args) => `set warm-up budget ${args.join(' ')}`,
  async run({ session, args: [address = '', provider = '', recipients = ''], given }) {
    if (!/^(?:auto|\d{1,9})$/.test(recipients))
      throw new CliError(`the budget is "${recipients}"; expected a number of recipients or auto`);
    const limit = recipients === 'auto' ? undefined : Number(recipients);
    const options = { timeoutMs: TIMEOUT_MS };
    const slots = new SlotStore(await session.store(), mailKeyPrefix(given), systemClock, options);
    const field = budgetField(canonicalIp(address), provider.toLowerCase());
    if (!(await slots.overrideBudget(field, limit)))
      throw new CliError(
        `${address} has no budget at ${provider} yet. An address with warm_up gets one with its ` +
          'first message to a provider: send one, then use the names in `queue destinations`',
      );
    await startRelease(slots);
    const state =
      limit === undefined ? 'adjusts by itself' : `is ${pluralize(limit, 'recipient')} a day`;
    return { lines: [`The budget of ${address} at ${provider} ${state}.`], data: { changed: 1 } };
  },
};

/** Releases the first batches of parked mail, because the nodes may take a minute to notice. */
async function startRelease(slots: SlotStore): Promise<void> {
  for (let round = 0; round < RELEASE_ROUNDS_MAX; round += 1) {
    const ms = await slots.unpark({ isForced: round === 0 });
    if (ms < 0 || ms > RELEASE_WAIT_MS_MAX) return;
    await pause(systemClock, ms);
  }
}
