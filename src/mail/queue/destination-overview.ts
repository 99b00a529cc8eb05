// The operator's view of the destinations, for helios-cli, the HTTP APIs and the dashboard. It
// joins the waiting mail, the nodes' figures, and the scheduler's pauses and throttling.

import { type StoreCommands, storeTime } from '../../client/jobs/store.js';
import { safeText } from '../history/events.js';
import { type DestinationCounts, noCounts, QueueCensus } from './census.js';
import {
  countsIn,
  type DestinationFigures,
  isRejecting,
  NO_FIGURES,
  readAllFigures,
} from './destination-figures.js';
import { isOfMailbox, pausesAllMail, restrictedDestinations } from './destination-status.js';
import type {
  DestinationOverview,
  DestinationReport,
  DestinationStatus,
  OutcomeCounts,
} from './mail-entry.js';
import { OUTAGE_MESSAGES } from './stalled-mail.js';
import { readBudgets } from './warm-up-budgets.js';

const RESTRICTIONS_READ_MAX = 25_000;
/** A provider can have a pause for each of many mailboxes. */
const RESTRICTIONS_SHOWN_MAX = 5;

interface DestinationFacts {
  readonly name: string;
  readonly figures: DestinationFigures;
  readonly counts: DestinationCounts;
  readonly restrictions: readonly DestinationStatus[];
}

/** Lists the `limit` worst destinations that have waiting mail, a restriction or a day's figures. */
export async function readOverview(
  store: StoreCommands,
  namespace: string,
  limit: number,
): Promise<DestinationOverview> {
  const now = await storeTime(store);
  const [counts, figures, restricted, budgets] = await Promise.all([
    new QueueCensus(store, namespace).read('destinations'),
    readAllFigures(store, namespace),
    restrictedDestinations(store, namespace, RESTRICTIONS_READ_MAX),
    readBudgets(store, namespace, now),
  ]);
  const waiting = new Map(counts.map((one) => [one.name, one]));
  const restrictions = new Map<string, DestinationStatus[]>();
  for (const status of restricted) {
    const list = restrictions.get(status.destination) ?? [];
    list.push(status);
    restrictions.set(status.destination, list);
  }
  const active = [...figures].flatMap(([name, one]) =>
    Object.values(countsIn(one, 'day', now)).some(Boolean) ? name : [],
  );
  const names = new Set([...waiting.keys(), ...restrictions.keys(), ...active]);
  const ranked = [...names].map((name) => {
    const facts = {
      name,
      figures: figures.get(name) ?? NO_FIGURES,
      counts: waiting.get(name) ?? noCounts(name),
      restrictions: restrictions.get(name) ?? [],
    };
    return { facts, rank: rankOf(facts, now) };
  });
  ranked.sort((a, b) => compareRanks(a.rank, b.rank) || (a.facts.name < b.facts.name ? -1 : 1));
  return {
    overview: ranked.slice(0, limit).map(({ facts }) => reportOf(facts, now)),
    total: names.size,
    budgets,
  };
}

/** The first number that differs decides, and a higher one is worse. */
function rankOf({ figures, counts, restrictions }: DestinationFacts, now: number) {
  const { waiting, refused, stalled } = counts;
  const lost = ({ failed, complaints }: OutcomeCounts): number => failed + complaints;
  const day = countsIn(figures, 'day', now);
  const stalledByOutage = stalled < OUTAGE_MESSAGES ? 0 : stalled;
  const rejectedByOutage = isRejecting(figures, now) ? Math.max(OUTAGE_MESSAGES, day.failed) : 0;
  return [
    stalledByOutage + rejectedByOutage,
    refused + lost(countsIn(figures, 'hour', now)),
    Number(restrictions.length > 0),
    day.deferred + lost(day),
    waiting,
    day.delivered,
  ];
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((value, index) => value !== b[index]);
  return at < 0 ? 0 : b[at]! - a[at]!;
}

function reportOf(facts: DestinationFacts, now: number): DestinationReport {
  const { name, figures, counts } = facts;
  const restrictions = facts.restrictions.toSorted((a, b) => breadthOf(b) - breadthOf(a));
  const [widest] = restrictions;
  return {
    name,
    state: stateOf(widest, isRejecting(figures, now)),
    until: widest?.until ?? null,
    waiting: counts.waiting,
    stalled: counts.stalled,
    oldestAt: counts.waiting === 0 ? null : counts.oldestAt,
    hour: countsIn(figures, 'hour', now),
    day: countsIn(figures, 'day', now),
    deliveredAt: figures.deliveredAt || null,
    refusal: figures.refusal ?? storedRefusal(counts),
    restrictions: restrictions.slice(0, RESTRICTIONS_SHOWN_MAX),
  };
}

/** The pause of one mailbox or node says less about a destination than its throttling. */
function breadthOf(status: DestinationStatus): number {
  if (pausesAllMail(status)) return 3;
  if (status.state === 'throttled') return 1;
  return status.nodes !== undefined || isOfMailbox(status.name) ? 0 : 2;
}

function stateOf(
  widest: DestinationStatus | undefined,
  rejects: boolean,
): DestinationReport['state'] {
  if (widest !== undefined && pausesAllMail(widest)) return 'paused';
  if (rejects) return 'rejecting';
  if (widest === undefined) return 'open';
  return widest.state === 'paused' ? 'partly paused' : widest.state;
}

/** For a destination whose figures are not saved yet, or have been displaced. */
function storedRefusal({ reason }: DestinationCounts): DestinationReport['refusal'] {
  return reason === undefined ? null : { at: null, domain: '', reply: safeText(reason) };
}
