// `doctor` checks for mail that does not leave, whatever the cause. These are only warnings,
// because many mistyped addresses in a row look like an outage.

import { QUOTED_REPLY } from '../../base/reports/advice-commands.js';
import { formatDuration, pluralize } from '../../base/text/quantities.js';
import { escapeControls } from '../../base/text/visible-text.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { readBacklog, readRejecting } from '../queue/backlog.js';
import type { MessageTally } from '../queue/queued-messages.js';
import { REJECTED_MESSAGES } from '../queue/refusal-runs.js';
import { OUTAGE_MESSAGES } from '../queue/stalled-mail.js';

const OLD_ADVICE =
  'A few such messages are normal: mistyped domains and full mailboxes are retried until ' +
  'queue.max_age. helios-cli queue --older 1h shows the replies.';
const STALLED_ADVICE =
  'helios-cli queue destinations shows the replies. Fix the cause, then run helios-cli queue flush.';
const FAILED_ADVICE =
  'helios-cli queue --state failed shows the replies. This finding ends within a minute of the ' +
  'next delivery.';
const REJECTING_ADVICE =
  'helios-cli queue destinations shows the replies. This finding ends when the destination ' +
  'accepts a message, or after a day.';

export async function backlogFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const [backlog, rejecting] = await Promise.all([
    readBacklog(store, namespace),
    rejectionFindings(store, namespace),
  ]);
  const { old, stalled, failed, worstDestination, stalledDestinations } = backlog;
  const waiting =
    stalled.count >= OUTAGE_MESSAGES
      ? warnOf(stalled, stalledText(worstDestination, stalledDestinations - 1), STALLED_ADVICE)
      : warnOf(old, 'waiting for over an hour', OLD_ADVICE);
  const failing =
    failed.count >= OUTAGE_MESSAGES
      ? warnOf(failed, 'failed since mail was last delivered', FAILED_ADVICE)
      : [];
  return [...rejecting, ...waiting, ...failing];
}

async function rejectionFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const [worst, ...others] = await readRejecting(store, namespace);
  if (worst === undefined) return [];
  const [name, { refusal }] = worst;
  const what =
    `${subjectOf(name, others.length)} rejected at least ${REJECTED_MESSAGES} messages in a row; ` +
    `${QUOTED_REPLY}${refusal?.reply ?? ''}`;
  return [{ level: 'warning', member: '', what, advice: REJECTING_ADVICE }];
}

function stalledText(worst: string, others: number): string {
  return `stalled: ${subjectOf(worst, others)} accepted no mail for over an hour`;
}

function subjectOf(worst: string, others: number): string {
  return others === 0
    ? `${worst} has`
    : `${worst} and ${pluralize(others, 'other destination')} have`;
}

function warnOf({ count, oldest }: MessageTally, state: string, advice: string): Finding[] {
  if (oldest === null) return [];
  const { id, ageMs, reason } = oldest;
  const messages = pluralize(count, 'message');
  const reply = reason === '' ? 'no reply yet' : QUOTED_REPLY + escapeControls(reason);
  const what = `${messages} ${state}; the oldest is ${id} (${formatDuration(ageMs)}), ${reply}`;
  return [{ level: 'warning', member: '', what, advice }];
}
