// A list of jobs or messages with one tab per state. Actions apply to the selected rows, or to the
// whole tab if nothing is selected.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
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

/** The items that an action applies to. `total` is null if their number is unknown. */
export type ActionTarget =
  | { readonly ids: readonly string[] }
  | { readonly state: string; readonly filter: SearchFilter; readonly total: number | null };

export interface BulkChangeResult {
  readonly changed: number;
  /** Ids of the selected items that were not changed. */
  readonly unchanged?: readonly string[];
}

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
    chosen: ActionTarget,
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
  /** True if more items may match than `counts` says. */
  readonly isCountPartial?: boolean;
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
  const wholeTab = { state, filter, total: props.isCountPartial ? null : total };
  const switchTab = (next: string): void => {
    setChecked([]);
    setParams({ state: next, limit: '' });
  };
  return (
    <div id={id} class="stack">
      <div class="toolbar">
        <Tabs choices={tabs} value={state} counts={counts} onChange={switchTab} />
        {total > 0 && (
          <ActionButtons
            noun={props.noun}
            actions={props.actions}
            state={state}
            target={ids.length > 0 ? { ids } : wholeTab}
            suffix={ids.length > 0 ? count(ids.length) : 'all'}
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
    const subject =
      'ids' in target
        ? [pluralize(target.ids.length, noun)]
        : [
            target.total === null ? `every ${noun}` : pluralize(target.total, noun),
            ...Object.entries(target.filter).flat(),
          ];
    const isDone = await confirmAction({
      title: [verb, ...subject].join(' '),
      text,
      verb,
      isDestructive: verb === 'Delete',
      fields: (await fields?.()) ?? [],
      run: async (values) => notify(resultText(await run(target, values), noun, done)),
    });
    if (isDone) onDone?.();
  };
  return (
    <>
      {actions
        .filter(({ states }) => states.includes(state))
        .map((action) => (
          <Button key={action.verb} onClick={() => start(action)}>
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
