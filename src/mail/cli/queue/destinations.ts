// Formats the mail destinations for the terminal.

import { countText, formatDuration, pluralize } from '../../../base/text/quantities.js';
import { table } from '../../../cli/frame/table.js';
import type {
  DestinationOverview,
  DestinationReport,
  DestinationStatus,
  WarmUpBudget,
} from '../../queue/mail-entry.js';

const OUTCOMES = ['delivered', 'deferred', 'failed', 'complaints'] as const;
const HEADING = [
  'DESTINATION',
  'STATE',
  ' WAITING',
  ' OLDEST',
  ...OUTCOMES.map((outcome) => ` ${outcome.toUpperCase()}`),
  'LAST DELIVERY',
];

export function overviewLines(found: DestinationOverview, now: number): string[] {
  return [...destinationLines(found, now), ...budgetLines(found.budgets)];
}

function budgetLines(budgets: readonly WarmUpBudget[]): string[] {
  if (budgets.length === 0) return [];
  const rows = budgets.map(({ address, provider, state, limit, used }) => [
    address,
    provider,
    state,
    countText(used),
    state === 'warm' ? '-' : countText(limit),
  ]);
  return ['', ...table(['ADDRESS', 'PROVIDER', 'WARM-UP', ' USED TODAY', ' BUDGET'], rows)];
}

function destinationLines({ overview, total }: DestinationOverview, now: number): string[] {
  if (total === 0) return ['No mail waits, and none was sent in the last day.'];
  const [heading, ...rows] = table(
    HEADING,
    overview.map((report) => cellsOf(report, now)),
  );
  const restrictions = overview.flatMap((report) => report.restrictions);
  const notes = [
    'Counts are recipients in the last hour/day.',
    total > overview.length &&
      `These are the worst ${overview.length} of ${pluralize(total, 'destination')}; --limit shows more.`,
  ];
  return [
    heading!,
    ...overview.flatMap((report, at) => [rows[at]!, ...refusalLines(report, now)]),
    '',
    notes.filter(Boolean).join(' '),
    ...(restrictions.length === 0 ? [] : ['', ...restrictionLines(restrictions, now)]),
  ];
}

function cellsOf(report: DestinationReport, now: number): string[] {
  const { name, state, until, waiting, stalled, oldestAt, hour, day, deliveredAt } = report;
  const states = [
    stalled > 0 && `${countText(stalled)} stalled`,
    state !== 'open' && state + probeText(until, now),
  ];
  return [
    name,
    states.filter(Boolean).join(', ') || state,
    countText(waiting),
    oldestAt === null ? '-' : timeSince(oldestAt, now),
    ...OUTCOMES.map((outcome) => `${countText(hour[outcome])}/${countText(day[outcome])}`),
    deliveredAt === null ? 'none' : `${timeSince(deliveredAt, now)} ago`,
  ];
}

function refusalLines({ refusal }: DestinationReport, now: number): string[] {
  if (refusal === null) return [];
  const when = refusal.at === null ? '' : ` ${timeSince(refusal.at, now)} ago`;
  const domain = refusal.domain === '' ? '' : ` for ${refusal.domain}`;
  return [`    last refusal${when}${domain}: ${refusal.reply}`];
}

export function restrictionLines(found: readonly DestinationStatus[], now: number): string[] {
  const rows = found.map(({ name, state, connections, until, reason }) => [
    name,
    state + probeText(until, now),
    String(connections),
    reason,
  ]);
  return table(['DESTINATION', 'STATE', ' CONNECTIONS', 'REASON'], rows);
}

function probeText(until: number | null, now: number): string {
  return until === null || until <= now ? '' : `, probe in ${formatDuration(until - now)}`;
}

function timeSince(time: number, now: number): string {
  return formatDuration(Math.max(0, now - time));
}
