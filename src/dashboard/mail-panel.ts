// Lists the cluster's mail nodes. The panel is hidden if there are none.

import type { MailNode } from '../gateway/api-types.js';
import type { ApiConnection } from './connection.js';
import { confirmAction } from './dialog.js';
import { button, byId, setText } from './element.js';
import { bytes, count, duration, relativeTime } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';

function stateText({ state, silent_since: since }: MailNode): string {
  if (since === undefined) return state;
  return state === 'failed' ? `failed ${relativeTime(since)}` : `${state}, stopped`;
}

/** Hides a stopped node's stale figures. */
function ifRunning(text: (node: MailNode) => string): (node: MailNode) => string {
  return (node) => (node.silent_since === undefined ? text(node) : '–');
}

function queueSizeOf(node: MailNode): string {
  const { queue_bytes: used, queue_max_bytes: max, queue_refusal: refusal } = node;
  if (used === undefined) return '–';
  const size = max ? `${bytes(used)} of ${bytes(max)}` : bytes(used);
  return refusal ? `${size}, refusing mail` : size;
}

const columns: readonly TableColumn<MailNode>[] = [
  { name: 'Mail node', text: ({ node_id }) => node_id },
  { name: 'State', text: stateText, odd: ({ state }) => state !== 'active' },
  { name: 'Sessions', text: ifRunning(({ connections }) => count(connections)) },
  { name: 'Deliveries', text: ifRunning(({ deliveries }) => count(deliveries)) },
  { name: 'Queue size', text: ifRunning(queueSizeOf), odd: (node) => Boolean(node.queue_refusal) },
  { name: 'Region', text: ({ region }) => region || '–' },
  {
    name: 'Uptime',
    text: ifRunning(({ started_at: at }) => duration((Date.now() - at) / 1000)),
  },
];

export class MailPanel {
  readonly #connection: ApiConnection;
  readonly #notify: (text: string) => void;
  readonly #table: ItemTable<MailNode>;
  #nodes: readonly MailNode[] = [];
  #mayChange = false;

  constructor(connection: ApiConnection, notify: (text: string) => void) {
    this.#connection = connection;
    this.#notify = notify;
    this.#table = new ItemTable(byId('mail'), {
      columns,
      key: ({ node_id }) => node_id,
      buttons: (id) => this.#createButtons(id),
    });
  }

  /** Ids of the failed mail nodes. */
  get failed(): readonly string[] {
    return this.#nodes.filter(({ state }) => state === 'failed').map(({ node_id }) => node_id);
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
  }

  async refresh(): Promise<void> {
    const { nodes } = await this.#connection.get<{ nodes: readonly MailNode[] }>('v1/mail/nodes');
    this.#nodes = nodes;
    this.#table.show(nodes);
    byId('mail-panel').hidden = nodes.length === 0;
  }

  #createButtons(id: string): { all: HTMLButtonElement[]; update: (node: MailNode) => void } {
    const toggle = button('', () => {
      const { state } = this.#nodes.find(({ node_id }) => node_id === id)!;
      return state === 'active' ? this.#enterMaintenance(id) : this.#exitMaintenance(id);
    });
    const remove = button('Remove', () => this.#removeNode(id));
    const update = ({ state, silent_since: since }: MailNode): void => {
      toggle.hidden = !this.#mayChange || !['active', 'draining', 'maintenance'].includes(state);
      setText(toggle, state === 'active' ? 'Take out of service' : 'Put back into service');
      remove.hidden = !this.#mayChange || since === undefined;
    };
    return { all: [toggle, remove], update };
  }

  async #enterMaintenance(id: string): Promise<void> {
    const others = this.#nodes.filter(({ node_id, state }) => node_id !== id && state === 'active');
    const rest =
      others.length === 0
        ? 'No other mail node is in service: new mail is refused.'
        : 'The other mail nodes take its sessions behind helios-proxy, and its deliveries.';
    const done = await confirmAction({
      title: `Take ${id} out of service`,
      text: `${id} finishes its transactions and accepts no new clients, even after a restart, until it is put back into service. ${rest}`,
      verb: 'Take out of service',
      run: () => this.#connection.change('leaveService', { node: id }),
    });
    if (done) this.#notify(`${id} is finishing its work.`);
  }

  async #exitMaintenance(id: string): Promise<void> {
    const done = await confirmAction({
      title: `Put ${id} back into service`,
      text: `${id} accepts clients and delivers mail again.`,
      verb: 'Put back into service',
      run: () => this.#connection.change('returnToService', { node: id }),
    });
    if (done) this.#notify(`${id} is coming back.`);
  }

  async #removeNode(id: string): Promise<void> {
    const done = await confirmAction({
      title: `Remove ${id}`,
      text: `${id} is not running and will be removed from this list. It reappears if it restarts.`,
      verb: `Remove ${id}`,
      run: () => this.#connection.change('removeMailNode', { node: id }),
    });
    if (done) this.#notify(`${id} was removed.`);
  }
}
