// The overrides of mail limits, and the forms that change them.

import type { Override } from '../../mail/list-types.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { confirmAction, type Field } from '../components/dialog.js';
import { Table, type TableColumn } from '../components/table.js';
import { api } from '../connection.js';
import { useApi } from '../shell/polling.js';
import { useSession } from '../shell/session.js';

const columns: readonly TableColumn<Override>[] = [
  { name: 'Limit', cell: ({ limit }) => limit },
  { name: 'For', cell: ({ target }) => target },
  { name: 'Maximum', kind: 'short', cell: ({ max }) => max },
  { name: 'Per', kind: 'short', cell: ({ per }) => per ?? '–' },
  { name: 'Burst', kind: 'short', cell: ({ burst }) => burst ?? '–' },
];

const KEY_FIELDS: readonly Field[] = [
  { name: 'limit', label: 'Name of the limit', isRequired: true },
  { name: 'target', label: 'Login, domain or network', isRequired: true },
];

/** Without `old`, adds an override. */
function edit(old?: Override): Promise<boolean> {
  return confirmAction({
    title: old ? `Override of ${old.limit} for ${old.target}` : 'Add an override',
    text: 'It applies on all mail nodes and policy servers.',
    verb: 'Save',
    fields: [
      ...(old ? [] : KEY_FIELDS),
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
      api.change('setOverride', {
        ...old,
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
      run: () => api.change('removeOverride', { limit, target }),
      done: 'The override is removed.',
    });
  return (
    <>
      <Button about={about} onClick={() => edit(override)}>
        Edit
      </Button>
      <Button about={about} onClick={remove}>
        Remove
      </Button>
    </>
  );
}

export function Overrides() {
  const { mayWrite } = useSession();
  const list = useApi<{ overrides: readonly Override[] }>('v1/mail/overrides', {
    everyMs: 10_000,
    timeoutMs: 10_000,
  });
  const add = mayWrite && <Button onClick={() => edit()}>Add override</Button>;
  return (
    <Card title="Overrides" tools={add}>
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
