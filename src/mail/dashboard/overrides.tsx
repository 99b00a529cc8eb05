// The mail limits, their overrides, and the forms that change the overrides.

import { asShown, type Precondition } from '../../dashboard/as-shown.js';
import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { Button } from '../../dashboard/components/controls.js';
import { confirmAction } from '../../dashboard/components/dialog.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { api } from '../../dashboard/connection.js';
import { type Polled, useApi } from '../../dashboard/shell/polling.js';
import { useSession } from '../../dashboard/shell/session.js';
import type { ConfiguredLimit, Override } from '../list-types.js';
import { MAIL_ACTIONS } from './actions.js';
import { SettingAdvice } from './setting-advice.js';

const columns: readonly TableColumn<Override>[] = [
  { name: 'Limit', cell: ({ limit }) => limit },
  { name: 'For', cell: ({ target }) => target },
  { name: 'Maximum', kind: 'short', cell: ({ max }) => max },
  { name: 'Per', kind: 'short', cell: ({ per }) => per ?? '–' },
  { name: 'Burst', kind: 'short', cell: ({ burst }) => burst ?? '–' },
];

const limitColumns: readonly TableColumn<ConfiguredLimit>[] = [
  { name: 'Limit', cell: ({ name }) => name },
  { name: 'Counts', cell: ({ of, by }) => `${of} by ${by}` },
  { name: 'Rule', cell: ({ rule }) => rule },
];

const POLLING = { everyMs: 10_000, timeoutMs: 10_000 };
/** By whom a limit counts. A limit by cluster has the only target `all`. */
const TARGET_LABELS: Readonly<Record<string, string>> = {
  client: 'IP address or network',
  user: 'Login, or @domain of logins',
  'sender-domain': 'Sender domain',
  'recipient-domain': 'Recipient domain',
};
const USER_LIMIT = 'limits: [{ name: quota, of: messages, by: user, max: 1000, per: 1h }]';

/** Without `old`, adds an override. */
function edit(
  { name: limit, of, by, rule }: Partial<ConfiguredLimit> & { name: string },
  old?: Override,
  requires?: Precondition,
) {
  const label = old ? undefined : TARGET_LABELS[by ?? ''];
  const burstField = {
    name: 'burst',
    label: 'Burst',
    value: old?.burst ?? '',
    hint: 'Default: the maximum.',
  };
  return confirmAction({
    title: old ? `Override of ${limit} for ${old.target}` : `Add an override of ${limit}`,
    text: 'It applies on all mail nodes and policy servers.',
    verb: 'Save',
    requires,
    fields: [
      ...(label ? [{ name: 'target', label, isRequired: true }] : []),
      {
        name: 'max',
        label: 'Maximum',
        value: old?.max ?? '',
        isRequired: true,
        hint: `${of === 'bytes' ? 'A size' : 'A number'}, or unlimited.`,
      },
      {
        name: 'per',
        label: 'Period',
        value: old?.per ?? '',
        hint: "Such as 1h. Default: the limit's.",
      },
      ...(old?.burst || rule?.endsWith('token-bucket') ? [burstField] : []),
    ],
    run: ({ per, burst, ...values }) =>
      api.change(MAIL_ACTIONS.setOverride, {
        limit,
        ...(old ?? { only_new: true, target: 'all' }),
        ...values,
        per: per?.trim() || undefined,
        burst: burst?.trim() || undefined,
      }),
    done: 'The override is saved.',
  });
}

function overrideButtons(
  override: Override,
  list: Polled<{ overrides: readonly Override[] }>,
  limits: readonly ConfiguredLimit[] = [],
) {
  const { limit, target } = override;
  const configured = limits.find(({ name }) => name === limit) ?? { name: limit };
  const requires = asShown(list, ({ overrides }) =>
    overrides.find((each) => each.limit === limit && each.target === target),
  );
  const about = `${limit} for ${target}`;
  const remove = (): Promise<boolean> =>
    confirmAction({
      title: `Remove the override of ${about}`,
      text: 'The limit, or a less specific override, applies again.',
      verb: 'Remove',
      requires,
      run: () => api.change(MAIL_ACTIONS.removeOverride, { limit, target }),
      done: 'The override is removed.',
    });
  return (
    <>
      <Button about={about} onClick={() => edit(configured, override, requires)}>
        Edit
      </Button>
      <Button about={about} onClick={remove}>
        Remove
      </Button>
    </>
  );
}

function useLimits() {
  return useApi<{ limits: readonly ConfiguredLimit[] }>('v1/mail/limits', POLLING);
}

export function ConfiguredLimits() {
  const { mayWrite } = useSession();
  const list = useLimits();
  const add = (limit: ConfiguredLimit) => (
    <Button about={limit.name} onClick={() => edit(limit)}>
      Add override
    </Button>
  );
  return (
    <Card title="Mail limits">
      <Loaded from={list}>
        {({ limits }) => (
          <Table
            columns={limitColumns}
            items={limits}
            keyOf={(limit) => JSON.stringify(limit)}
            buttons={mayWrite && add}
            empty={<Empty title="No running mail node or policy server has a limit" />}
          />
        )}
      </Loaded>
      {list.data?.limits.every(({ by }) => by !== 'user') && (
        <p class="quiet">
          No limit counts by login. <SettingAdvice yaml={USER_LIMIT} />
        </p>
      )}
    </Card>
  );
}

export function Overrides() {
  const { mayWrite } = useSession();
  const list = useApi<{ overrides: readonly Override[] }>('v1/mail/overrides', POLLING);
  const limits = useLimits().data?.limits;
  return (
    <Card title="Overrides">
      <Loaded from={list}>
        {({ overrides }) => (
          <Table
            columns={columns}
            items={overrides}
            keyOf={({ limit, target }) => `${limit} ${target}`}
            buttons={mayWrite && ((override) => overrideButtons(override, list, limits))}
            empty={<Empty title="No limit has an override" />}
          />
        )}
      </Loaded>
    </Card>
  );
}
