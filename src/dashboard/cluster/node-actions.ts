// Administrative actions on store nodes, each with a confirmation dialog.

import type { Member, Overview } from '../../gateway/api-types.js';
import { ACTIONS } from '../actions.js';
import { asShown } from '../as-shown.js';
import { confirmAction } from '../components/dialog.js';
import { api } from '../connection.js';
import type { Polled } from '../shell/polling.js';

export function makeLeader({ id }: Member): Promise<boolean> {
  return confirmAction({
    title: `Make ${id} the leader`,
    text: 'Writes wait for less than a second until the new leader has taken over. None is lost.',
    verb: 'Make leader',
    run: () => api.change(ACTIONS.makeLeader, { id }),
    done: `${id} is taking over.`,
  });
}

export function writeSnapshot({ id, url }: Member): Promise<boolean> {
  return confirmAction({
    title: `Write a snapshot on ${id}`,
    text: `${id} writes all data to a file and then deletes the log before it. Clients are served meanwhile.`,
    verb: 'Write snapshot',
    run: () => api.change(ACTIONS.writeSnapshot, {}, { node: url }),
    done: `${id} is writing a snapshot.`,
  });
}

export function removeNode({ id, role }: Member, overview: Polled<Overview>): Promise<boolean> {
  const { voters } = overview.data!.cluster;
  const remaining = role === 'learner' ? voters : voters - 1;
  return confirmAction({
    title: `Remove ${id}`,
    text: `${id} leaves the cluster and refuses clients. Its files stay. ${faultToleranceText(remaining)}`,
    verb: `Remove ${id}`,
    isDestructive: true,
    requires: asShown(overview, ({ members }) =>
      members.map((each) => each.key + each.role).sort(),
    ),
    run: () => api.change(ACTIONS.removeNode, { id }),
    done: `${id} was removed.`,
  });
}

export function addNode(voters: number): Promise<boolean> {
  return confirmAction({
    title: 'Add a node',
    text: `Start it first, with a unique name and the cluster secret. It copies the data and then votes. ${faultToleranceText(voters + 1)}`,
    verb: 'Add node',
    fields: [
      { name: 'id', label: 'Name' },
      { name: 'address', label: 'Member address', hint: 'Such as 10.0.0.4:7000.' },
    ],
    run: ({ id, address }) =>
      api.change(ACTIONS.addNode, { id: id?.trim(), address: address?.trim() }),
    done: 'The node was added.',
  });
}

function faultToleranceText(voters: number): string {
  const spare = Math.ceil(voters / 2) - 1;
  return `Then there are ${voters} voters, of which ${spare || 'none'} may fail without stopping the cluster.`;
}
