// The nodes side by side: a column for each, a row for each fact.

import type { Member, Overview } from '../gateway/api-types.js';
import { button, element } from './element.js';
import type { NodeActions } from './node-actions.js';
import { type Cell, nodeFacts } from './node-facts.js';

interface NodeColumn {
  readonly heading: HTMLTableCellElement;
  readonly cells: readonly HTMLTableCellElement[];
  readonly actions: HTMLTableCellElement;
  readonly lead: HTMLButtonElement;
  readonly save: HTMLButtonElement;
  readonly remove: HTMLButtonElement;
}

export class NodesPanel {
  readonly #actions: NodeActions;
  readonly #headerRow = element('tr', {}, element('td'));
  readonly #dataRows = nodeFacts.map(({ name }) =>
    element('tr', {}, element('th', { scope: 'row' }, name)),
  );
  readonly #buttonRow = element('tr', { className: 'actions', hidden: true }, element('td'));
  readonly #columns = new Map<string, NodeColumn>();

  constructor(table: HTMLElement, actions: NodeActions) {
    this.#actions = actions;
    table.append(
      element('thead', {}, this.#headerRow),
      element('tbody', {}, ...this.#dataRows, this.#buttonRow),
    );
  }

  show({ members, time }: Overview): void {
    for (const [id, column] of this.#columns) {
      if (!members.some((member) => member.id === id)) this.#removeColumn(id, column);
    }
    for (const member of members) {
      const column = this.#columns.get(member.id) ?? this.#addColumn(member);
      const isAlive = member.status === 'alive';
      column.save.disabled = !isAlive || member.url === '';
      column.remove.disabled = members.length === 1;
      column.lead.disabled = !isAlive || member.is_leader || member.role !== 'voter';
      nodeFacts.forEach(({ cell }, at) => {
        showCell(column.cells[at]!, cell(member, members, time));
      });
    }
  }

  allow(isAdmin: boolean): void {
    this.#buttonRow.hidden = !isAdmin;
  }

  #addColumn({ id }: Member): NodeColumn {
    const run = (name: 'lead' | 'save' | 'remove') => () => this.#actions[name](id);
    const lead = button('Make leader', run('lead'));
    const save = button('Snapshot', run('save'));
    const remove = button('Remove', run('remove'));
    // Tells screen readers which node a button belongs to.
    for (const each of [lead, save, remove]) each.ariaDescription = id;
    const column: NodeColumn = {
      lead,
      save,
      remove,
      heading: element('th', { scope: 'col' }, id),
      cells: this.#dataRows.map(() => element('td')),
      actions: element('td', {}, lead, save, remove),
    };
    this.#headerRow.append(column.heading);
    this.#dataRows.forEach((row, at) => {
      row.append(column.cells[at]!);
    });
    this.#buttonRow.append(column.actions);
    this.#columns.set(id, column);
    return column;
  }

  #removeColumn(id: string, { heading, cells, actions }: NodeColumn): void {
    for (const each of [heading, ...cells, actions]) each.remove();
    this.#columns.delete(id);
  }
}

function showCell(target: HTMLTableCellElement, { text, tone, hint }: Cell): void {
  if (target.textContent !== text) {
    // Let addresses wrap after a colon instead of inside a number.
    target.replaceChildren(...text.split(/(?<=:)/).flatMap((part) => [part, element('wbr')]));
  }
  target.className = tone ?? '';
  if (hint === undefined) target.removeAttribute('title');
  else target.title = hint;
}
