// Formats cluster events for display.

export interface DashboardEvent {
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
}

type EventFormatter = (data: DashboardEvent['data']) => string | null;

const STATUS_PHRASES: Readonly<Record<string, string>> = {
  alive: 'answers',
  suspect: 'is silent',
  dead: 'is down',
  removed: 'was removed',
};

const formatters: Readonly<Record<string, EventFormatter>> = {
  leader: ({ leader, term }) =>
    leader === '' ? 'There is no leader. Writes wait.' : `${leader} leads (term ${term}).`,
  member: ({ id, status, role, stopped }) => {
    // The stop was already reported when the member became suspect.
    if (stopped === true && status === 'dead') return null;
    if (stopped === true && status === 'suspect') return `${id} was stopped.`;
    const learner = role === 'learner' ? ' and is copying the data' : '';
    return `${id} ${STATUS_PHRASES[String(status)] ?? status}${learner}.`;
  },
  snapshot: ({ node, running, ok }) => {
    if (running === true) return null;
    return ok === true ? `${node} has written a snapshot.` : `${node} could not write a snapshot.`;
  },
  action: ({ user, from, action, result }) => `${user} at ${from}: ${action}: ${result}`,
};

/** Returns null for redundant or unknown events. */
export function describeEvent({ type, data }: DashboardEvent): string | null {
  return formatters[type]?.(data) ?? null;
}
