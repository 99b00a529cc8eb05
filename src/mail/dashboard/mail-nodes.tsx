// The mail nodes, and their maintenance mode.

import { asShown } from '../../dashboard/as-shown.js';
import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import { Button } from '../../dashboard/components/controls.js';
import { confirmAction } from '../../dashboard/components/dialog.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { api } from '../../dashboard/connection.js';
import { age, bytes, count, relativeTime } from '../../dashboard/format.js';
import { type Polled, useApi } from '../../dashboard/shell/polling.js';
import { useSession } from '../../dashboard/shell/session.js';
import type { MailNode } from '../base/node-types.js';
import { MAIL_ACTIONS } from './actions.js';

interface NodeList {
  readonly nodes: readonly MailNode[];
}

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
  { name: 'Mail node', cell: ({ node_id }) => node_id },
  { name: 'State', kind: 'short', cell: stateText, odd: ({ state }) => state !== 'active' },
  { name: 'Sessions', kind: 'number', cell: ifRunning(({ connections }) => count(connections)) },
  { name: 'Deliveries', kind: 'number', cell: ifRunning(({ deliveries }) => count(deliveries)) },
  {
    name: 'Queue size',
    kind: 'number',
    cell: ifRunning(queueSizeOf),
    odd: (node) => Boolean(node.queue_refusal),
  },
  { name: 'Region', kind: 'short', cell: ({ region }) => region || '–' },
  {
    name: 'Uptime',
    kind: 'number',
    cell: ifRunning(({ started_at: at }) => age(at)),
  },
];

export function MailNodes() {
  const { mayWrite } = useSession();
  const list = useApi<NodeList>('v1/mail/nodes');
  const empty = (
    <Empty icon="mail" title="No mail nodes yet">
      Start <code>helios-smtp</code> with this cluster as its store. See{' '}
      <code>docs/mail/mail-nodes.md</code>.
    </Empty>
  );
  return (
    <Card title="Mail nodes">
      <Loaded from={list}>
        {({ nodes }) => (
          <Table
            id="mail"
            columns={columns}
            items={nodes}
            keyOf={({ node_id }) => node_id}
            buttons={mayWrite && ((node) => nodeButtons(node, list))}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}

function nodeButtons(
  { node_id: id, state, silent_since: since }: MailNode,
  list: Polled<NodeList>,
) {
  return (
    <>
      {state === 'active' && (
        <Button about={id} onClick={() => enterMaintenance(id, list)}>
          Take out of service
        </Button>
      )}
      {['draining', 'maintenance'].includes(state) && (
        <Button about={id} onClick={() => exitMaintenance(id)}>
          Put back into service
        </Button>
      )}
      {since !== undefined && (
        <Button about={id} onClick={() => removeNode(id)}>
          Remove
        </Button>
      )}
    </>
  );
}

function enterMaintenance(id: string, list: Polled<NodeList>): Promise<boolean> {
  const isLast = ({ nodes }: NodeList) =>
    !nodes.some(({ node_id, state }) => node_id !== id && state === 'active');
  const rest = isLast(list.data!)
    ? 'No other mail node is in service: new mail is refused.'
    : 'The other mail nodes take its sessions behind helios-proxy, and its deliveries.';
  return confirmAction({
    title: `Take ${id} out of service`,
    text: `${id} finishes its transactions and accepts no new clients, even after a restart, until it is put back into service. ${rest}`,
    verb: 'Take out of service',
    requires: asShown(list, isLast),
    run: () => api.change(MAIL_ACTIONS.leaveService, { node: id }),
    done: `${id} is finishing its work.`,
  });
}

function exitMaintenance(id: string): Promise<boolean> {
  return confirmAction({
    title: `Put ${id} back into service`,
    text: `${id} accepts clients and delivers mail again.`,
    verb: 'Put back into service',
    run: () => api.change(MAIL_ACTIONS.returnToService, { node: id }),
    done: `${id} is coming back.`,
  });
}

function removeNode(id: string): Promise<boolean> {
  return confirmAction({
    title: `Remove ${id}`,
    text: `${id} is not running and will be removed from this list. It reappears if it restarts.`,
    verb: `Remove ${id}`,
    run: () => api.change(MAIL_ACTIONS.removeMailNode, { node: id }),
    done: `${id} was removed.`,
  });
}
