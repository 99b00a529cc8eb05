// Shows and resets what a client, user or key has used of a mail limit or a RateLimiter.

import type { LimitUsage } from '../../base/reports/limit-usage.js';
import { ACTIONS } from '../actions.js';
import { api, hasStatus } from '../connection.js';
import { count } from '../format.js';
import { useUrl } from '../shell/navigation.js';
import { SLOW_INTERVAL_MS, usePoll } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { type UrlParams, withQuery } from '../shell/url.js';
import { Card, Empty, Loaded } from './card.js';
import { Button, SearchForm, SearchInput } from './controls.js';
import { confirmAction } from './dialog.js';
import { Table, type TableColumn } from './table.js';
import { Time } from './values.js';

const columns: readonly TableColumn<LimitUsage>[] = [
  { name: 'Key', cell: ({ key }) => (key === key.trim() ? key : `"${key}"`) },
  { name: 'Counted by', kind: 'short', cell: ({ source, by }) => `${by} (${source})` },
  { name: 'Rule', cell: ({ rule }) => rule },
  {
    name: 'Used',
    kind: 'number',
    cell: ({ used, max }) => (max === null ? count(used) : `${count(used)} of ${count(max)}`),
  },
  {
    name: 'Locked out until',
    kind: 'short',
    cell: ({ locked_until }) => (locked_until === null ? '–' : <Time ms={locked_until} />),
    odd: ({ locked_until }) => locked_until !== null,
  },
];

async function usageOf(query: UrlParams, key: string) {
  const path = withQuery('v1/limits/usage', { ...query, key });
  const { limits } = await api.get<{ limits: readonly LimitUsage[] }>(path, 30_000);
  return limits.map((usage) => ({ ...usage, asked: key }));
}

/** Spaces around a key may come from pasting, or from an application that does not trim its keys. */
async function lookUp(query: UrlParams, typed: string) {
  const limits = await usageOf(query, typed.trim());
  const noneIfInvalid = (error: unknown) => (hasStatus(error, 400) ? [] : Promise.reject(error));
  const spaced = typed === typed.trim() ? [] : await usageOf(query, typed).catch(noneIfInvalid);
  const inUse = spaced.filter(({ used, locked_until }) => used > 0 || locked_until !== null);
  return [...limits, ...inUse.filter(({ key }) => key !== key.trim())];
}

export function LimitLookup() {
  const { mayWrite } = useSession();
  const { limit, who = '', prefix } = useUrl().params;
  const query = { name: limit, prefix: prefix || undefined };
  const lookup = limit && who.trim() ? JSON.stringify([query, who]) : null;
  // The lookup of an unknown limit scans all keys.
  const found = usePoll(lookup, () => lookUp(query, who), {
    everyMs: SLOW_INTERVAL_MS,
    stopsIfMissing: true,
  });
  const resetButton = (usage: LimitUsage & { asked: string }) => {
    const { name, source, by, rule, used, locked_until, asked: key } = usage;
    const reset = (): Promise<boolean> =>
      confirmAction({
        title: `Reset ${name} for ${key}`,
        text: `This clears the counter and any lockout of this ${by} under the rule "${rule}", on all processes.`,
        verb: 'Reset',
        run: () => api.change(ACTIONS.resetLimit, { ...query, key, source, by, rule }),
        done: `${name} is reset for ${key}.`,
      });
    return (
      <Button
        about={`${by} ${key}, ${rule}`}
        disabled={used === 0 && locked_until === null}
        onClick={reset}
      >
        Reset
      </Button>
    );
  };
  const search = (
    <SearchForm untrimmed="who">
      <SearchInput name="limit" label="Name of the limit" />
      <SearchInput name="who" label="Client, user or key" />
      <SearchInput name="prefix" label="Prefix (helios:)" />
    </SearchForm>
  );
  return (
    <Card title="Usage of a limit" tools={search}>
      {lookup === null ? (
        <Empty title="Enter a mail limit or a RateLimiter, and whom it counts." />
      ) : (
        <Loaded from={found}>
          {(limits) => (
            <Table
              columns={columns}
              items={limits}
              keyOf={(usage) => String(limits.indexOf(usage))}
              buttons={mayWrite && resetButton}
            />
          )}
        </Loaded>
      )}
    </Card>
  );
}
