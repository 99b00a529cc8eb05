// A list of jobs or messages with one tab per state. Actions apply to the selected rows, or to the
// whole tab if nothing is selected. A drawer shows one item, with the same actions.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { hasStatus } from '../connection.js';
import { changeInBatches, countOrReport, type ResultWords, resultText } from '../counted.js';
import { count, pluralize } from '../format.js';
import { setParams } from '../shell/navigation.js';
import { notify } from '../shell/notification.js';
import type { Polled } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { Loaded } from './card.js';
import { Button, type Choices, Tabs } from './controls.js';
import { confirmAction, Drawer, type Field } from './dialog.js';
import { ShowMore } from './show-more.js';
import { Table, type TableColumn } from './table.js';

/** A search filter, such as `{ to: 'example.net' }`. */
export type SearchFilter = Readonly<Record<string, string>>;

/** The states and the search that an item must still match when the action reaches it. */
export interface SeenAs {
  readonly states: readonly string[];
  readonly filter: SearchFilter;
  /** True if the operator chose the items one by one. */
  readonly isSelection: boolean;
  /** An item that has failed after this time has an error that the operator has not seen. */
  readonly failedUntil?: number | undefined;
}

/** An item as its row or its drawer shows it. */
interface ShownItem {
  readonly id: string;
  readonly state: string;
  readonly failedAt?: number | undefined;
}

export interface CountedItems extends Pick<SeenAs, 'failedUntil'> {
  readonly ids: readonly string[];
}

/** Lists all items that match the search, in these states. */
type ItemCounter = (states: readonly string[]) => Promise<CountedItems>;

/** Selected items, or a tab, whose items are counted before the confirmation. */
type ActionTarget = { readonly filter: SearchFilter } & (
  | { readonly items: readonly ShownItem[] }
  | { readonly countAll: ItemCounter }
);

export interface Action extends ResultWords {
  /** The button label, such as `Retry`. */
  readonly verb: string;
  /** The states of the items that this action can change. */
  readonly states: readonly string[];
  /** The text of the confirmation dialog. */
  readonly text: string;
  readonly fields?: () => Promise<readonly Field[]>;
  /** Resolves with the number of changed items. */
  readonly run: (
    ids: readonly string[],
    seen: SeenAs,
    values: Readonly<Record<string, string>>,
  ) => Promise<number>;
}

interface ActionsProps {
  /** The singular noun for an item, such as `job`. */
  readonly noun: string;
  readonly actions: readonly Action[];
  /** One state, or several that are separated by commas. */
  readonly state: string;
}

interface WorkListProps<Item> extends ActionsProps {
  readonly id: string;
  readonly tabs: Choices;
  readonly counts: Readonly<Record<string, number>>;
  readonly countAll: ItemCounter;
  readonly items: Pick<Polled<readonly Item[]>, 'data' | 'error' | 'isStale'>;
  readonly shownAs: (item: Item) => ShownItem;
  readonly filter?: SearchFilter;
  readonly columns: readonly TableColumn<Item>[];
  readonly link: (item: Item) => string;
  readonly empty: ComponentChildren;
}

export function WorkList<Item extends { readonly id: string }>(props: WorkListProps<Item>) {
  const { id, tabs, state, counts, items, filter = {}, columns, link, empty } = props;
  const { mayWrite } = useSession();
  const [checked, setChecked] = useState<readonly ShownItem[]>([]);
  const rows = (items.data ?? []).map(props.shownAs);
  const selected = rows.filter((row) =>
    checked.some((each) => each.id === row.id && each.failedAt === row.failedAt),
  );
  const select = (keys: readonly string[]) =>
    setChecked(rows.filter((row) => keys.includes(row.id)));
  const ids = selected.map((item) => item.id);
  const total = counts[state] ?? 0;
  const wholeTab = { filter, countAll: props.countAll };
  // A selection whose rows have left the list must not turn into the whole tab.
  const hasSelection = checked.length > 0;
  const switchTab = (next: string): void => {
    setChecked([]);
    setParams({ state: next, limit: '' });
  };
  return (
    <div id={id} class="stack">
      <div class="toolbar">
        <Tabs choices={tabs} value={state} counts={counts} onChange={switchTab} />
        {(total > 0 || hasSelection) && (
          <ActionButtons
            noun={props.noun}
            actions={props.actions}
            state={state}
            target={hasSelection ? { filter, items: selected } : wholeTab}
            showsCounts
            onDone={(result) => {
              notify(result);
              setChecked([]);
            }}
          />
        )}
      </div>
      <Loaded from={items}>
        {(shown) => (
          <Table
            columns={columns}
            items={shown}
            keyOf={(item) => item.id}
            link={link}
            empty={empty}
            selection={mayWrite && { keys: ids, onChange: select }}
          />
        )}
      </Loaded>
      {hasSelection && ids.length === 0 && (
        <div class="toolbar">
          <span class="quiet">The selected rows have changed or left this list.</span>
          <Button onClick={() => setChecked([])}>Clear the selection</Button>
        </div>
      )}
      <ShowMore total={total} />
    </div>
  );
}

function countSelected(items: readonly ShownItem[]): CountedItems {
  const times = items.flatMap(({ failedAt }) => failedAt ?? []);
  const failedUntil = times.length > 0 ? Math.max(...times) : undefined;
  return { ids: items.map(({ id }) => id), failedUntil };
}

interface ActionButtonsProps extends ActionsProps {
  readonly target: ActionTarget;
  readonly showsCounts?: boolean;
  readonly onDone: (result: string) => void;
}

/** A button for each action that applies to `state`. It covers only items that it can change. */
function ActionButtons({ noun, actions, state, target, showsCounts, onDone }: ActionButtonsProps) {
  if (!useSession().mayWrite) return null;
  const statesFor = ({ states }: Action) =>
    state.split(',').filter((each) => states.includes(each));
  const selectedFor = (states: readonly string[]): ShownItem[] =>
    'items' in target ? target.items.filter((item) => states.includes(item.state)) : [];
  /** Groups the IDs by the states in which the operator sees them. */
  const groupsIn = async (states: readonly string[]) =>
    'items' in target
      ? states.map((each) => ({ states: [each], ...countSelected(selectedFor([each])) }))
      : [{ states, ...(await target.countAll(states)) }];
  const start = async (action: Action): Promise<void> => {
    const { verb, text, run } = action;
    const { filter } = target;
    const counting = groupsIn(statesFor(action));
    const loaded = await countOrReport(Promise.all([counting, action.fields?.() ?? []]));
    if (loaded === null) return;
    const [groups, fields] = loaded;
    const total = groups.reduce((sum, { ids }) => sum + ids.length, 0);
    if (total === 0) return notify(`This list has no ${noun} to ${verb.toLowerCase()}.`);
    await confirmAction({
      title: [verb, pluralize(total, noun), ...Object.entries(filter).flat()].join(' '),
      text,
      verb,
      isDestructive: verb === 'Delete',
      fields,
      async run(values) {
        let changed = 0;
        for (const { states, ids, failedUntil } of groups) {
          const seen = { states, filter, failedUntil, isSelection: 'items' in target };
          changed += await changeInBatches(ids, (batch) => run(batch, seen, values));
        }
        onDone(resultText(changed, total, noun, action));
      },
    });
  };
  return (
    <>
      {actions
        .filter((action) => statesFor(action).length > 0)
        .map((action) => {
          const size = 'items' in target ? selectedFor(action.states).length : null;
          return (
            <Button key={action.verb} disabled={size === 0} onClick={() => start(action)}>
              {action.verb} {showsCounts && (size === null ? 'all' : count(size))}
            </Button>
          );
        })}
    </>
  );
}

interface WorkDrawerProps<Details> {
  /** Also the URL parameter that holds the ID. */
  readonly noun: string;
  readonly title: string;
  readonly details: Polled<Details>;
  readonly shownAs: (details: Details) => ShownItem;
  /** The search of the list from which the item was opened. It limits the actions here too. */
  readonly filter?: SearchFilter;
  readonly actionsOf: (details: Details) => readonly Action[];
  /** Shown beside the actions. */
  readonly buttons: (details: Details) => ComponentChildren;
  /** Replaces the details once the item has left its queue, which is not an error. */
  readonly gone: ComponentChildren;
  readonly children: (details: Details) => ComponentChildren;
}

export function WorkDrawer<Details>(props: WorkDrawerProps<Details>) {
  const { noun, title, details, shownAs, filter = {}, actionsOf, buttons, gone, children } = props;
  const [result, setResult] = useState('');
  const content = (data: Details) => (
    <>
      <div class="toolbar">
        <ActionButtons
          noun={noun}
          actions={actionsOf(data)}
          state={shownAs(data).state}
          target={{ filter, items: [shownAs(data)] }}
          onDone={setResult}
        />
        {buttons(data)}
      </div>
      {children(data)}
    </>
  );
  return (
    <Drawer title={title} onClose={() => setParams({ [noun]: '' })}>
      {result && (
        <p role="status">
          <strong>{result}</strong>
        </p>
      )}
      {hasStatus(details.error, 404) ? gone : <Loaded from={details}>{content}</Loaded>}
    </Drawer>
  );
}
