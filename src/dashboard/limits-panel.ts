// Recent rate limit rejections by mail nodes, Postfix servers and job queues.

import type { Refusals } from '../gateway/api-types.js';
import type { ApiConnection } from './connection.js';
import { byId, setText } from './element.js';
import { count } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';

const SOURCE_LABELS = { mail: 'Mail nodes', postfix: 'Postfix', jobs: 'Job queue' } as const;

const columns: readonly TableColumn<Refusals>[] = [
  { name: 'Limit', text: ({ name }) => name },
  { name: 'Source', text: ({ of }) => SOURCE_LABELS[of] },
  { name: 'Refused', text: ({ refused }) => count(refused) },
];

export class LimitsPanel {
  readonly #connection: ApiConnection;
  readonly #table = new ItemTable(byId('limits'), {
    columns,
    key: ({ of, name }: Refusals) => `${of} ${name}`,
  });

  constructor(connection: ApiConnection) {
    this.#connection = connection;
  }

  async refresh(): Promise<void> {
    const { minutes, limits } = await this.#connection.get<{
      minutes: number;
      limits: readonly Refusals[];
    }>('v1/limits');
    this.#table.show(limits);
    setText(byId('limits-title'), `Refused by limits in the last ${minutes} minutes`);
    byId('limits-panel').hidden = limits.length === 0;
  }
}
