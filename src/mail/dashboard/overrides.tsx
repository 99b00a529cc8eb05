// The mail limits, their overrides, and the forms that change the overrides.

import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { Button } from '../../dashboard/components/controls.js';
import { confirmAction, type Field } from '../../dashboard/components/dialog.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { api } from '../../dashboard/connection.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { useSession } from '../../dashboard/shell/session.js';
import type { ConfiguredLimit, Override } from '../list-types.js';
import { MAIL_ACTIONS } from './actions.js';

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
const TARGET: Field = { name: 'target', label: 'Login, domain or network', isRequired: true };

/** Without `old`, adds an override. */
function edit(limit: string, old?: Override): Promise<boolean> {
  return confirmAction({
    title: old ? `Override of ${limit} for ${old.target}` : `Add an override of ${limit}`,
    text: 'It applies on all mail nodes and policy servers.',
    verb: 'Save',
    fields: [
      ...(old ? [] : [TARGET]),
      {
        name: 'max',
        label: 'Maximum',
        value: old?.max ?? '',
        isRequired: true,
        hint: 'A number, a size, or unlimited.',
      },
      {
        name: 'per',
        label: 'Period',
        value: old?.per ?? '',
        hint: "Such as 1h. Default: the limit's.",
      },
      { name: 'burst', label: 'Burst', value: old?.burst ?? '', hint: 'Default: the maximum.' },
    ],
    run: ({ per, burst, ...values }) =>
      api.change(MAIL_ACTIONS.setOverride, {
        limit,
        ...(old ?? { only_new: true }),
        ...values,
        per: per?.trim() || undefined,
        burst: burst?.trim() || undefined,
      }),
    done: 'The override is saved.',
  });
}

function overrideButtons(override: Override) {
  const { limit, target } = override;
  const about = `${limit} for ${target}`;
  const remove = (): Promise<boolean> =>
    confirmAction({
      title: `Remove the override of ${about}`,
      text: 'The limit, or a less specific override, applies again.',
      verb: 'Remove',
      run: () => api.change(MAIL_ACTIONS.removeOverride, { limit, target }),
      done: 'The override is removed.',
    });
  return (
    <>
      <Button about={about} onClick={() => edit(limit, override)}>
        Edit
      </Button>
      <Button about={about} onClick={remove}>
        Remove
      </Button>
    </>
  );
}

export function ConfiguredLimits() {
  const { mayWrite } = useSession();
  const list = useApi<{ limits: readonly ConfiguredLimit[] }>('v1/mail/limits', POLLING);
  const add = ({ name }: ConfiguredLimit) => (
    <Button about={name} onClick={() => edit(name)}>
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
    </Card>
  );
}

export function Overrides() {
  const { mayWrite } = useSession();
  const list = useApi<{ overrides: readonly Override[] }>('v1/mail/overrides', POLLING);
  return (
    <Card title="Overrides">
      <Loaded from={list}>
        {({ overrides }) => (
          <Table
            columns={columns}
            items={overrides}
            keyOf={({ limit, target }) => `${limit} ${target}`}
            buttons={mayWrite && overrideButtons}
            empty={<Empty title="No limit has an override" />}
          />
        )}
      </Loaded>
    </Card>
  );
}
