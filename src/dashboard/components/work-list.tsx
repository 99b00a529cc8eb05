// A list of jobs or messages with one tab per state. Actions apply to the selected rows, or to the
// whole tab if nothing is selected.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { type BulkChangeResult, changeInBatches, countOrReport } from '../counted.js';
import { count, pluralize } from '../format.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { notify } from '../shell/notification.js';
import type { Polled } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { Loaded } from './card.js';
import { Button, type Choices, Tabs } from './controls.js';
import { confirmAction, type Field } from './dialog.js';
import { Table, type TableColumn } from './table.js';

/** A search filter, such as `{ to: 'example.net' }`. */
export type SearchFilter = Readonly<Record<string, string>>;

/** The tab and the search that an item must still match when the action reaches it. */
export interface ListedTab {
  readonly state: string;
  readonly filter: SearchFilter;
}

/** Selected items, or a tab, whose items are counted before the confirmation. */
type ActionTarget =
  | { readonly ids: readonly string[] }
  | { readonly tab: ListedTab; readonly listIds: () => Promise<readonly string[]> };

export interface Action {
  /** The button label, such as `Retry`. */
  readonly verb: string;
  /** The tabs that offer this action. */
  readonly states: readonly string[];
  /** The text of the confirmation dialog. */
  readonly text: string;
  /** Completes the success message, such as `deleted` in "3 jobs deleted". */
  readonly done: string;
  readonly fields?: () => Promise<readonly Field[]>;
  readonly run: (
    ids: readonly string[],
    tab: ListedTab | null,
    values: Readonly<Record<string, string>>,
  ) => Promise<BulkChangeResult>;
}

interface ActionsProps {
  /** The singular noun for an item, such as `job`. */
  readonly noun: string;
  readonly actions: readonly Action[];
  readonly state: string;
}

interface WorkListProps<Item> extends ActionsProps {
  readonly id: string;
  readonly tabs: Choices;
  readonly counts: Readonly<Record<string, number>>;
  /** Lists the IDs of all items that match the tab and the filter. */
  readonly listIds: () => Promise<readonly string[]>;
  readonly items: Polled<readonly Item[]>;
  readonly filter?: SearchFilter;
  readonly columns: readonly TableColumn<Item>[];
  readonly link: (item: Item) => string;
  readonly empty: ComponentChildren;
}

const INITIAL_LIMIT = 20;
/** "Show more" multiplies the limit by this factor. */
const LIMIT_FACTOR = 5;
const SHOWN_MAX = 1000;

/** The number of items to request. */
export function useLimit(): number {
  return Math.min(SHOWN_MAX, Number(useUrl().params.limit) || INITIAL_LIMIT);
}

export function WorkList<Item extends { readonly id: string }>(props: WorkListProps<Item>) {
  const { id, tabs, state, counts, items, filter = {}, columns, link, empty } = props;
  const { mayWrite } = useSession();
  const limit = useLimit();
  const [checked, setChecked] = useState<readonly string[]>([]);
  const ids = checked.filter((key) => items.data?.some((item) => item.id === key));
  const total = counts[state] ?? 0;
  const wholeTab = { tab: { state, filter }, listIds: props.listIds };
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
            target={hasSelection ? { ids } : wholeTab}
            suffix={hasSelection ? count(ids.length) : 'all'}
            onDone={() => setChecked([])}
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
            selection={mayWrite && { keys: ids, onChange: setChecked }}
          />
        )}
      </Loaded>
      {hasSelection && ids.length === 0 && (
        <div class="toolbar">
          <span class="quiet">The selected rows have left this list.</span>
          <Button onClick={() => setChecked([])}>Clear the selection</Button>
        </div>
      )}
      {limit < Math.min(total, SHOWN_MAX) && (
        <div class="toolbar">
          <Button onClick={() => setParams({ limit: String(limit * LIMIT_FACTOR) })}>
            Show more of {count(total)}
          </Button>
        </div>
      )}
    </div>
  );
}

/** A button for each action that is available in `state`. */
export function ActionButtons(
  props: ActionsProps & { target: ActionTarget; suffix?: string; onDone?: () => void },
) {
  const { noun, actions, state, target, suffix, onDone } = props;
  if (!useSession().mayWrite) return null;
  const start = async ({ verb, text, fields, run, done }: Action): Promise<void> => {
    const tab = 'tab' in target ? target.tab : null;
    const ids = 'ids' in target ? target.ids : await countOrReport(target.listIds());
    if (ids === null) return;
    if (ids.length === 0) return notify(`No ${noun} is left in this list.`);
    const isDone = await confirmAction({
      title: [verb, pluralize(ids.length, noun), ...Object.entries(tab?.filter ?? {}).flat()].join(
        ' ',
      ),
      text,
      verb,
      isDestructive: verb === 'Delete',
      fields: (await fields?.()) ?? [],
      async run(values) {
        const result = await changeInBatches(ids, (batch) => run(batch, tab, values));
        notify(resultText(result, noun, done));
      },
    });
    if (isDone) onDone?.();
  };
  return (
    <>
      {actions
        .filter(({ states }) => states.includes(state))
        .map((action) => (
          <Button
            key={action.verb}
            disabled={'ids' in target && target.ids.length === 0}
            onClick={() => start(action)}
          >
            {action.verb} {suffix}
          </Button>
        ))}
    </>
  );
}

function resultText(
  { changed, unchanged = [] }: BulkChangeResult,
  noun: string,
  done: string,
): string {
  const result = `${pluralize(changed, noun)} ${done}.`;
  if (unchanged.length === 0) return result;
  if (changed === 0) return 'Another client changed them first.';
  const others =
    unchanged.length === 1 ? 'One other was' : `${count(unchanged.length)} others were`;
  return `${result} ${others} already changed by another client.`;
}
