// A table of items. On a phone, each row becomes a card.

import type { ComponentChildren } from 'preact';

export interface TableColumn<Item> {
  readonly name: string;
  readonly cell: (item: Item) => ComponentChildren;
  /** `number` aligns right, `short` does not wrap, and `code` uses a monospace font. */
  readonly kind?: 'number' | 'short' | 'code';
  /** Returns true to highlight the cell as abnormal. */
  readonly odd?: (item: Item) => boolean;
}

interface Selection {
  readonly keys: readonly string[];
  readonly onChange: (keys: readonly string[]) => void;
}

interface TableProps<Item> {
  readonly id?: string;
  readonly columns: readonly TableColumn<Item>[];
  readonly items: readonly Item[];
  readonly keyOf: (item: Item) => string;
  /** Replaces the table if there are no items. */
  readonly empty?: ComponentChildren;
  /** Makes the first column a link. */
  readonly link?: (item: Item) => string;
  readonly buttons?: ((item: Item) => ComponentChildren) | false;
  /** Adds a checkbox to each row. */
  readonly selection?: Selection | false;
}

export function Table<Item>(props: TableProps<Item>) {
  const { id, columns, items, keyOf, empty, link, buttons, selection } = props;
  if (items.length === 0) return <>{empty}</>;
  return (
    <div class="scroll">
      <table id={id} class="items">
        <thead>
          <tr>
            {selection && (
              <Checkbox
                label="Select all that are shown"
                keys={items.map(keyOf)}
                selection={selection}
              />
            )}
            {columns.map(({ name, kind }) => (
              <th key={name} scope="col" class={kind}>
                {name}
              </th>
            ))}
            {buttons && <td />}
          </tr>
        </thead>
        <tbody>
          {items.map((item) => (
            <tr key={keyOf(item)}>
              {selection && (
                <Checkbox
                  label={`Select ${keyOf(item)}`}
                  keys={[keyOf(item)]}
                  selection={selection}
                />
              )}
              {columns.map(({ name, cell, kind = 'text', odd }, at) => (
                <td key={name} class={at === 0 ? `${kind} first` : kind} data-label={name}>
                  <div class={odd?.(item) ? 'badge odd' : 'cell'}>
                    {at === 0 && link ? <a href={link(item)}>{cell(item)}</a> : cell(item)}
                  </div>
                </td>
              ))}
              {buttons && <td class="buttons">{buttons(item)}</td>}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Checkbox({
  label,
  keys,
  selection,
}: {
  label: string;
  keys: readonly string[];
  selection: Selection;
}) {
  const isChecked = keys.every((key) => selection.keys.includes(key));
  const toggle = (): void => {
    const others = selection.keys.filter((key) => !keys.includes(key));
    selection.onChange(isChecked ? others : [...others, ...keys]);
  };
  return (
    <td class="box">
      <input type="checkbox" aria-label={label} checked={isChecked} onChange={toggle} />
    </td>
  );
}
