// A table that updates its rows in place, which preserves focus and selection.

import { button, element, setText } from './element.js';

export interface TableColumn<Item> {
  readonly name: string;
  readonly text: (item: Item) => string;
  /** Prevents line wrapping. */
  readonly isShort?: boolean;
  /** Returns true to highlight the cell as abnormal. */
  readonly odd?: (item: Item) => boolean;
}

export interface ItemTableOptions<Item> {
  readonly columns: readonly TableColumn<Item>[];
  readonly key: (item: Item) => string;
  /** Creates a row's action buttons. `update` is called on every refresh of the item. */
  readonly buttons?: (key: string) => {
    readonly all: readonly HTMLButtonElement[];
    readonly update: (item: Item) => void;
  };
  /** Makes the first column a button. */
  readonly open?: (key: string) => void;
  /** Adds a checkbox to each row. Called when the selection changes. */
  readonly onSelect?: () => void;
}

interface Row<Item> {
  readonly line: HTMLTableRowElement;
  /** The elements that hold each column's text. */
  readonly cells: readonly HTMLElement[];
  readonly box: HTMLInputElement | null;
  readonly update: (item: Item) => void;
}

export class ItemTable<Item> {
  readonly #options: ItemTableOptions<Item>;
  readonly #body = element('tbody');
  readonly #rows = new Map<string, Row<Item>>();
  readonly #selectAllBox = createCheckbox('Select all that are shown');

  constructor(table: HTMLElement, options: ItemTableOptions<Item>) {
    this.#options = options;
    const { columns, buttons, onSelect } = options;
    const first =
      onSelect === undefined ? [] : [element('td', { className: 'box' }, this.#selectAllBox)];
    const names = columns.map(({ name }) => element('th', { scope: 'col' }, name));
    const last = buttons === undefined ? [] : [element('td')];
    table.append(element('thead', {}, element('tr', {}, ...first, ...names, ...last)), this.#body);
    this.#selectAllBox.onchange = () => {
      for (const { box } of this.#rows.values())
        if (box !== null) box.checked = this.#selectAllBox.checked;
      onSelect?.();
    };
  }

  /** Keys of the rows whose boxes are checked. */
  get selected(): string[] {
    return [...this.#rows].filter(([, { box }]) => box?.checked === true).map(([key]) => key);
  }

  clearSelection(): void {
    for (const { box } of this.#rows.values()) if (box !== null) box.checked = false;
    this.#selectAllBox.checked = false;
  }

  show(items: readonly Item[]): void {
    const { key, columns } = this.#options;
    const keys = new Set(items.map(key));
    for (const [name, { line }] of this.#rows) {
      if (keys.has(name)) continue;
      line.remove();
      this.#rows.delete(name);
    }
    items.forEach((item, at) => {
      const { line, cells, update } = this.#rows.get(key(item)) ?? this.#addRow(key(item));
      // Reinserting a row drops its focus, so move it only if necessary.
      const there = this.#body.children[at];
      if (there !== line) this.#body.insertBefore(line, there ?? null);
      columns.forEach(({ text, odd }, i) => {
        const shown = text(item);
        setText(cells[i]!, shown);
        const { classList } = cells[i]!.closest('td')!;
        classList.toggle('odd', odd?.(item) ?? false);
        classList.toggle('nothing', shown === '0' || shown === '–');
      });
      update(item);
    });
    if (items.length === 0) this.#selectAllBox.checked = false;
  }

  #addRow(key: string): Row<Item> {
    const { columns, open, onSelect, buttons: buttonsOf } = this.#options;
    const cells: HTMLElement[] = [];
    const line = element('tr');
    const box = onSelect === undefined ? null : createCheckbox(`Select ${key}`);
    if (box !== null) {
      box.onchange = () => onSelect?.();
      line.append(element('td', { className: 'box' }, box));
    }
    columns.forEach(({ name, isShort = false }, at) => {
      const cell = element('td', { className: at === 0 ? 'name' : isShort ? 'short' : '' });
      cell.dataset.label = name;
      const isOpened = at === 0 && open !== undefined;
      const holder = isOpened ? button('', () => open(key), 'link') : cell;
      if (isOpened) cell.append(holder);
      cells.push(holder);
      line.append(cell);
    });
    const buttons = buttonsOf?.(key);
    // Tells screen readers which row a button belongs to.
    for (const each of buttons?.all ?? []) each.ariaDescription = key;
    if (buttons !== undefined) line.append(element('td', { className: 'actions' }, ...buttons.all));
    const row = { line, cells, box, update: buttons?.update ?? (() => {}) };
    this.#rows.set(key, row);
    return row;
  }
}

function createCheckbox(label: string): HTMLInputElement {
  return element('input', { type: 'checkbox', ariaLabel: label });
}
