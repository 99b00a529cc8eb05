// A list of jobs or messages with one tab per state. Actions apply to the selected rows, or to the
// whole tab if nothing is selected.

import { confirmAction, type Field } from './dialog.js';
import { button, element, setText } from './element.js';
import { count } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';

/** A search filter, such as `{ to: 'example.net' }`. */
export type SearchFilter = Readonly<Record<string, string>>;

/** The items that an action applies to. */
export type ActionTarget =
  | { readonly ids: readonly string[] }
  | { readonly state: string; readonly sought: SearchFilter };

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
  readonly fields?: readonly Field[];
  readonly run: (
    chosen: ActionTarget,
    values: Readonly<Record<string, string>>,
  ) => Promise<BulkChangeResult>;
}

export interface WorkListOptions<Item> {
  /** The singular noun for an item, such as `job`. */
  readonly what: string;
  readonly states: readonly (readonly [state: string, name: string])[];
  readonly columns: readonly TableColumn<Item>[];
  readonly key: (item: Item) => string;
  readonly open: (key: string) => void;
  readonly actions: readonly Action[];
  readonly notify: (text: string) => void;
  /** Returns the filter of the list currently shown. */
  readonly sought?: () => SearchFilter;
  /** Called when the list must be reloaded: after a tab change, "Show more" or an action. */
  readonly onChange: () => void;
}

const INITIAL_LIMIT = 10;
/** "Show more" multiplies the limit by this factor. */
const LIMIT_FACTOR = 5;
const SHOWN_MAX = 1000;

export class WorkList<Item> {
  readonly #options: WorkListOptions<Item>;
  readonly #table: ItemTable<Item>;
  readonly #tabs = new Map<string, HTMLButtonElement>();
  readonly #buttons: readonly (readonly [Action, HTMLButtonElement])[];
  readonly #container: HTMLElement;
  readonly #emptyNote = element('p', { className: 'quiet' });
  readonly #tableElement = element('table', { className: 'cards' });
  readonly #showMoreButton = button('', () => this.#showMore());
  #tabCounts: Readonly<Record<string, number>> = {};
  #mayChange = false;
  state: string;
  /** Maximum number of items to show. */
  limit = INITIAL_LIMIT;

  constructor(place: HTMLElement, options: WorkListOptions<Item>) {
    this.#options = options;
    const { states, actions, columns, key, open } = options;
    this.state = states[0]![0];
    this.#table = new ItemTable(this.#tableElement, {
      columns,
      key,
      open,
      onSelect: () => this.#updateControls(),
    });
    this.#buttons = actions.map((action) => [action, button('', () => this.#startAction(action))]);
    for (const [state] of states)
      this.#tabs.set(
        state,
        button('', () => this.go(state)),
      );
    this.#container = place;
    place.append(
      element('div', { className: 'tabs' }, ...this.#tabs.values()),
      element('div', { className: 'actions' }, ...this.#buttons.map(([, each]) => each)),
      this.#emptyNote,
      element('div', { className: 'scroll' }, this.#tableElement),
      this.#showMoreButton,
    );
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
    this.#updateControls();
  }

  /** Switches to the tab of `state`. */
  go(state: string): void {
    this.state = state;
    this.limit = INITIAL_LIMIT;
    this.#table.clearSelection();
    this.#updateControls();
    this.#options.onChange();
  }

  /** `counts` has an entry per state, or only for the current state if the list is filtered. */
  show(counts: Readonly<Record<string, number>>, items: readonly Item[]): void {
    this.#tabCounts = counts;
    this.#table.show(items);
    const known = Object.values(counts);
    this.#container.hidden = known.length > 1 && known.every((each) => each === 0);
    const total = counts[this.state] ?? 0;
    this.#emptyNote.hidden = items.length > 0;
    this.#tableElement.hidden = items.length === 0;
    this.#showMoreButton.hidden = items.length >= Math.min(total, SHOWN_MAX);
    setText(this.#showMoreButton, `Show more of ${count(total)}`);
    this.#updateControls();
  }

  #reportResult({ changed, unchanged = [] }: BulkChangeResult, done: string): void {
    const { what, notify } = this.#options;
    const others = unchanged.length === 0 ? '' : ` ${conflictText(unchanged.length)}`;
    const isLate = changed === 0 && others !== '';
    notify(
      isLate
        ? 'Another client changed them first.'
        : `${pluralize(changed, what)} ${done}.${others}`,
    );
    this.#table.clearSelection();
    this.#options.onChange();
  }

  #showMore(): void {
    this.limit = Math.min(SHOWN_MAX, this.limit * LIMIT_FACTOR);
    this.#options.onChange();
  }

  #updateControls(): void {
    const { states, what } = this.#options;
    for (const [state, name] of states) {
      const tab = this.#tabs.get(state)!;
      const number = this.#tabCounts[state];
      setText(tab, number === undefined ? name : `${name} ${count(number)}`);
      tab.ariaPressed = String(state === this.state);
    }
    const selected = this.#table.selected.length;
    const total = this.#tabCounts[this.state] ?? 0;
    for (const [{ verb, states: fitting }, each] of this.#buttons) {
      each.hidden = !this.#mayChange || total === 0 || !fitting.includes(this.state);
      setText(each, selected > 0 ? `${verb} ${count(selected)}` : `${verb} all`);
    }
    const [, name = ''] = states.find(([state]) => state === this.state) ?? [];
    const isFiltered = Object.keys(this.#tabCounts).length === 1;
    setText(this.#emptyNote, `No ${what} ${isFiltered ? 'matches' : `is ${name.toLowerCase()}`}.`);
  }

  #startAction(action: Action): Promise<boolean> {
    const ids = this.#table.selected;
    if (ids.length > 0) return this.act(action, ids);
    const sought = this.#options.sought?.() ?? {};
    return this.#confirm(action, { state: this.state, sought }, this.#tabCounts[this.state] ?? 0);
  }

  /** Runs an action after confirmation. Returns false if the user cancels. */
  act(action: Action, ids: readonly string[]): Promise<boolean> {
    return this.#confirm(action, { ids }, ids.length);
  }

  async #confirm(action: Action, chosen: ActionTarget, itemCount: number): Promise<boolean> {
    const { what } = this.#options;
    const { verb, text, fields = [], done } = action;
    const sought = 'sought' in chosen ? Object.entries(chosen.sought).flat() : [];
    const title = [verb, pluralize(itemCount, what), ...sought].join(' ');
    return confirmAction({
      title,
      text,
      verb,
      fields,
      run: async (values) => this.#reportResult(await action.run(chosen, values), done),
    });
  }
}

function conflictText(itemCount: number): string {
  const who = itemCount === 1 ? 'One other was' : `${count(itemCount)} others were`;
  return `${who} already changed by another client.`;
}

/** Pluralizes: `1 job`, `2 jobs`. */
export function pluralize(itemCount: number, what: string): string {
  return `${count(itemCount)} ${what}${itemCount === 1 ? '' : 's'}`;
}
