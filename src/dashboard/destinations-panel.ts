// The mail destinations that are throttled or paused, and why.

import type { DestinationStatus } from '../mail/queue/mail-entry.js';
import type { ApiConnection } from './connection.js';
import { byId } from './element.js';
import { count, relativeTime } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';

function stateText({ state, until }: DestinationStatus): string {
  return until === null || until <= Date.now()
    ? state
    : `${state}, next probe ${relativeTime(until)}`;
}

const columns: readonly TableColumn<DestinationStatus>[] = [
  { name: 'Destination', text: ({ name }) => name },
  { name: 'State', isShort: true, text: stateText },
  { name: 'Connections', text: ({ connections }) => count(connections) },
  { name: 'Reason', text: ({ reason }) => reason },
];

export class DestinationsPanel {
  readonly #connection: ApiConnection;
  readonly #table = new ItemTable(byId('destinations'), {
    columns,
    key: ({ state, name }: DestinationStatus) => `${state} ${name}`,
  });

  constructor(connection: ApiConnection) {
    this.#connection = connection;
  }

  async refresh(): Promise<void> {
    const { destinations } = await this.#connection.get<{
      destinations: readonly DestinationStatus[];
    }>('v1/mail/destinations');
    this.#table.show(destinations);
    byId('destinations-panel').hidden = destinations.length === 0;
  }
}
