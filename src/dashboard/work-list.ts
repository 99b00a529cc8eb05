// What waits, by its state: tabs with counts, a table, and buttons that act on the selected rows,
// or on all in the state if none is selected.

import { ask, type Field } from './dialog.js';
import { button, element, setText } from './element.js';
import { count } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';

/** What is looked for, as in `{ to: 'example.net' }`. */
export type Sought = Readonly<Record<string, string>>;

/** What an action is for. */
export type Chosen =
  | { readonly ids: readonly string[] }
  | { readonly state: string; readonly sought: Sought };

export interface Changed {
  readonly changed: number;
  /** Of those that were selected. */
  readonly unchanged?: readonly string[];
}

export interface Action {
  /** On the button, as in `Retry`. */
  readonly verb: string;
  /** For which it is there. */
  readonly states: readonly string[];
  /** What will happen. */
  readonly text: string;
  /** For the message afterwards, as in `run again`. */
  readonly done: string;
  readonly fields?: readonly Field[];
  readonly run: (chosen: Chosen, values: Readonly<Record<string, string>>) => Promise<Changed>;
}

export interface WorkListOptions<Item> {
  /** As in `job`. */
  readonly what: string;
  readonly states: readonly (readonly [state: string, name: string])[];
  readonly columns: readonly TableColumn<Item>[];
  readonly key: (item: Item) => string;
  readonly open: (key: string) => void;
  readonly actions: readonly Action[];
  readonly say: (text: string) => void;
  /** Of the list that is shown. */
  readonly sought?: () => Sought;
  /** Told when another state or more of it is to be shown, and after an action. */
  readonly onChange: () => void;
}

const SHOWN = 10;
/** For each click on the button. */
const MORE = 5;
const SHOWN_MAX = 1000;

export class WorkList<Item> {
  readonly #options: WorkListOptions<Item>;
  readonly #table: ItemTable<Item>;
  readonly #tabs = new Map<string, HTMLButtonElement>();
  readonly #buttons: readonly (readonly [Action, HTMLButtonElement])[];
  readonly #whole: HTMLElement;
  readonly #none = element('p', { className: 'quiet' });
  readonly #lines = element('table', { className: 'cards' });
  readonly #more = button('', () => this.#showMore());
  #counts: Readonly<Record<string, number>> = {};
  #mayChange = false;
  state: string;
  /** Most items to show. */
  limit = SHOWN;

  constructor(place: HTMLElement, options: WorkListOptions<Item>) {
    this.#options = options;
    const { states, actions, columns, key, open } = options;
    this.state = states[0]![0];
    this.#table = new ItemTable(this.#lines, {
      columns,
      key,
      open,
      onSelect: () => this.#update(),
    });
    this.#buttons = actions.map((action) => [action, button('', () => this.#begin(action))]);
    for (const [state] of states)
      this.#tabs.set(
        state,
        button('', () => this.go(state)),
      );
    this.#whole = place;
    place.append(
      element('div', { className: 'tabs' }, ...this.#tabs.values()),
      element('div', { className: 'actions' }, ...this.#buttons.map(([, each]) => each)),
      this.#none,
      element('div', { className: 'scroll' }, this.#lines),
      this.#more,
    );
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
    this.#update();
  }

  /** Shows another state. */
  go(state: string): void {
    this.state = state;
    this.limit = SHOWN;
    this.#table.clearSelection();
    this.#update();
    this.#options.onChange();
  }

  /** `counts`: by state; only that of the present one if it is of items that somebody looks for. */
  show(counts: Readonly<Record<string, number>>, items: readonly Item[]): void {
    this.#counts = counts;
    this.#table.show(items);
    const known = Object.values(counts);
    this.#whole.hidden = known.length > 1 && known.every((each) => each === 0);
    const total = counts[this.state] ?? 0;
    this.#none.hidden = items.length > 0;
    this.#lines.hidden = items.length === 0;
    this.#more.hidden = items.length >= Math.min(total, SHOWN_MAX);
    setText(this.#more, `Show more of ${count(total)}`);
    this.#update();
  }

  #tell({ changed, unchanged = [] }: Changed, done: string): void {
    const { what, say } = this.#options;
    const others = unchanged.length === 0 ? '' : ` ${lateFor(unchanged.length)}`;
    const isLate = changed === 0 && others !== '';
    say(
      isLate ? 'Another client changed them first.' : `${amount(changed, what)} ${done}.${others}`,
    );
    this.#table.clearSelection();
    this.#options.onChange();
  }

  #showMore(): void {
    this.limit = Math.min(SHOWN_MAX, this.limit * MORE);
    this.#options.onChange();
  }

  #update(): void {
    const { states, what } = this.#options;
    for (const [state, name] of states) {
      const tab = this.#tabs.get(state)!;
      const number = this.#counts[state];
      setText(tab, number === undefined ? name : `${name} ${count(number)}`);
      tab.ariaPressed = String(state === this.state);
    }
    const selected = this.#table.selected.length;
    const total = this.#counts[this.state] ?? 0;
    for (const [{ verb, states: fitting }, each] of this.#buttons) {
      each.hidden = !this.#mayChange || total === 0 || !fitting.includes(this.state);
      setText(each, selected > 0 ? `${verb} ${count(selected)}` : `${verb} all`);
    }
    const [, name = ''] = states.find(([state]) => state === this.state) ?? [];
    const isFiltered = Object.keys(this.#counts).length === 1;
    setText(this.#none, `No ${what} ${isFiltered ? 'matches' : `is ${name.toLowerCase()}`}.`);
  }

  #begin(action: Action): Promise<boolean> {
    const ids = this.#table.selected;
    if (ids.length > 0) return this.act(action, ids);
    const sought = this.#options.sought?.() ?? {};
    return this.#ask(action, { state: this.state, sought }, this.#counts[this.state] ?? 0);
  }

  /** Asks first. Resolves with whether it was done. */
  act(action: Action, ids: readonly string[]): Promise<boolean> {
    return this.#ask(action, { ids }, ids.length);
  }

  async #ask(action: Action, chosen: Chosen, many: number): Promise<boolean> {
    const { what } = this.#options;
    const { verb, text, fields = [], done } = action;
    const sought = 'sought' in chosen ? Object.entries(chosen.sought).flat() : [];
    const title = [verb, amount(many, what), ...sought].join(' ');
    return ask({
      title,
      text,
      verb,
      fields,
      run: async (values) => this.#tell(await action.run(chosen, values), done),
    });
  }
}

function lateFor(many: number): string {
  const who = many === 1 ? 'One other was' : `${count(many)} others were`;
  return `${who} already changed by another client.`;
}

/** As in `1 job` and `2 jobs`. */
export function amount(many: number, what: string): string {
  return `${count(many)} ${what}${many === 1 ? '' : 's'}`;
}
