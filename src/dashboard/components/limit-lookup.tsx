// Shows and resets what a client, user or key has used of a mail limit or a RateLimiter.

import type { LimitUsage } from '../../base/limit-usage.js';
import { api } from '../connection.js';
import { count } from '../format.js';
import { useUrl } from '../shell/navigation.js';
import { useApi } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { withQuery } from '../shell/url.js';
import { Card, Empty, Loaded } from './card.js';
import { Button, SearchForm, SearchInput } from './controls.js';
import { confirmAction } from './dialog.js';
import { Table, type TableColumn } from './table.js';
import { Time } from './values.js';

const columns: readonly TableColumn<LimitUsage>[] = [
  { name: 'Key', cell: ({ key }) => key },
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

export function LimitLookup() {
  const { mayWrite } = useSession();
  const { limit, who: key, prefix } = useUrl().params;
  const query = { name: limit, key, prefix: prefix || undefined };
  const path = query.name && key ? withQuery('v1/limits/usage', query) : null;
  // A lookup may scan keys, so it is not polled.
  const found = useApi<{ limits: readonly LimitUsage[] }>(path, { everyMs: 0, timeoutMs: 30_000 });
  const resetButton = ({ name, source, by, rule, used, locked_until }: LimitUsage) => {
    const reset = (): Promise<boolean> =>
      confirmAction({
        title: `Reset ${name} for ${key}`,
        text: `This clears the counter and any lockout of this ${by} under the rule "${rule}", on all processes.`,
        verb: 'Reset',
        run: () => api.change('resetLimit', { ...query, source, by, rule }),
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
    <SearchForm>
      <SearchInput name="limit" label="Name of the limit" />
      <SearchInput name="who" label="Client, user or key" />
      <SearchInput name="prefix" label="Prefix (helios:)" />
    </SearchForm>
  );
  return (
    <Card title="Usage of a limit" tools={search}>
      {path === null ? (
        <Empty title="Enter a mail limit or a RateLimiter, and whom it counts." />
      ) : (
        <Loaded from={found}>
          {({ limits }) => (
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
