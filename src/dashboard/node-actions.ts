// Administrative actions on store nodes, each with a confirmation dialog.

import type { Overview } from '../gateway/api-types.js';
import type { ApiConnection } from './connection.js';
import { confirmAction } from './dialog.js';

export class NodeActions {
  readonly #connection: ApiConnection;
  readonly #getOverview: () => Overview;
  readonly #notify: (text: string) => void;

  constructor(connection: ApiConnection, overview: () => Overview, notify: (text: string) => void) {
    this.#connection = connection;
    this.#getOverview = overview;
    this.#notify = notify;
  }

  async lead(id: string): Promise<void> {
    const done = await confirmAction({
      title: `Make ${id} the leader`,
      text: 'Writes wait for less than a second until the new leader has taken over. None is lost.',
      verb: 'Make leader',
      run: () => this.#connection.change('makeLeader', { id }),
    });
    if (done) this.#notify(`${id} is taking over.`);
  }

  async save(id: string): Promise<void> {
    const url = this.#getOverview().members.find((member) => member.id === id)!.url;
    const done = await confirmAction({
      title: `Write a snapshot on ${id}`,
      text: `${id} writes all data to a file and then deletes the log before it. Clients are served meanwhile.`,
      verb: 'Write snapshot',
      run: () => this.#connection.change('writeSnapshot', {}, url),
    });
    if (done) this.#notify(`${id} is writing a snapshot.`);
  }

  async remove(id: string): Promise<void> {
    const done = await confirmAction({
      title: `Remove ${id}`,
      text: `${id} leaves the cluster and refuses clients. Its files stay. ${this.#faultToleranceText(-1)}`,
      verb: `Remove ${id}`,
      run: () => this.#connection.change('removeNode', { id }),
    });
    if (done) this.#notify(`${id} was removed.`);
  }

  async add(): Promise<void> {
    const done = await confirmAction({
      title: 'Add a node',
      text: `Start it first, with a unique name and the cluster secret. It copies the data and then votes. ${this.#faultToleranceText(1)}`,
      verb: 'Add node',
      fields: [
        { name: 'id', label: 'Name' },
        { name: 'address', label: 'Member address, as in 10.0.0.4:7000' },
      ],
      run: (values) => this.#connection.change('addNode', values),
    });
    if (done) this.#notify('The node was added.');
  }

  #faultToleranceText(more: number): string {
    const voters = this.#getOverview().cluster.voters + more;
    const spare = Math.ceil(voters / 2) - 1;
    const may = spare === 0 ? 'none may fail' : `${spare} may fail`;
    return `Then there are ${voters} voters, of which ${may} without stopping the cluster.`;
  }
}
