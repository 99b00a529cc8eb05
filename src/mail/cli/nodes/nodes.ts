// Subcommands that list SMTP nodes and control their maintenance mode.

import { actionText } from '../../../base/reports/audit-text.js';
import { formatDuration, pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { Answer, CliCall, Subcommand } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import {
  forgetNode,
  lookAtCluster,
  type WantedState,
  wantState,
} from '../../../client/coordination/cluster.js';
import type { ClusterNode, ClusterView } from '../../../client/coordination/view.js';
import { systemClock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

/** Longer than the longest drain timeout. */
const STATE_CHANGE_TIMEOUT_MS = 660_000;
const POLL_MS = 250;

export const MAIL_NODE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp list',
    help: 'show the SMTP nodes',
    options: [NAMESPACE],
    run: listNodes,
  },
  stateSubcommand(
    'leave',
    'maintenance',
    'put an SMTP node into maintenance mode and wait until it is idle',
  ),
  stateSubcommand('return', 'active', 'put an SMTP node back into service'),
  {
    name: 'smtp remove',
    args: '<node>',
    options: [NAMESPACE],
    audit: ([id], given) => actionText(`remove mail node ${id}`, given),
    run: removeNode,
    help: 'remove a permanently lost SMTP node from the list',
  },
];

function stateSubcommand(word: string, state: WantedState, help: string): Subcommand {
  return {
    name: `smtp ${word}`,
    args: '<node>',
    help,
    options: [NAMESPACE],
    audit: ([id], given) =>
      actionText(`maintenance ${state === 'active' ? 'exit' : 'enter'} ${id}`, given),
    run: async ({ session, args: [id = ''], given }) => {
      const store = await session.store();
      const prefix = mailKeyPrefix(given);
      if (findNode(await lookAtCluster(store, prefix), id) === undefined) {
        throw new CliError(`there is no SMTP node ${id}; "smtp" lists them`);
      }
      await wantState(store, prefix, id, state);
      const deadline = systemClock.monotonic() + STATE_CHANGE_TIMEOUT_MS;
      for (;;) {
        const node = findNode(await lookAtCluster(store, prefix), id);
        if (node === undefined || !node.isRunning) {
          throw new CliError(
            `${id} is not running; it will be ${STATE_LABELS[state]} when it starts`,
          );
        }
        if (node.state === state)
          return { lines: [`${id} is ${STATE_LABELS[state]}.`], data: node };
        if (systemClock.monotonic() > deadline) throw new CliError(`${id} is still ${node.state}`);
        await pause(systemClock, POLL_MS);
      }
    },
  };
}

const STATE_LABELS = { active: 'in service', maintenance: 'out of service' } as const;

function findNode({ nodes }: ClusterView, wanted: string): ClusterNode | undefined {
  return nodes.find(({ id }) => id === wanted);
}

async function removeNode({ session, args: [id = ''], given }: CliCall): Promise<Answer> {
  const outcome = await forgetNode(await session.store(), mailKeyPrefix(given), id);
  if (outcome === 'unknown') throw new CliError(`there is no SMTP node ${id}; "smtp" lists them`);
  if (outcome === 'removed') return { lines: [`${id} was removed.`], data: 'OK' };
  throw new CliError(
    `${id} is still running. Stop it first: a stopped node removes itself from the list`,
  );
}

/** Formats a node's state, such as `failed 5 m ago`. */
function stateText({ state, isRunning, until }: ClusterNode): string {
  if (isRunning) return state;
  const ago = formatDuration(Math.max(0, Date.now() - until));
  return state === 'failed' ? `failed ${ago} ago` : `${state}, stopped`;
}

async function listNodes({ session, given }: CliCall): Promise<Answer> {
  const view = await lookAtCluster(await session.store(), mailKeyPrefix(given));
  if (view.nodes.length === 0) return { lines: ['There are no SMTP nodes.'], data: view };
  const rows = view.nodes.map((node) => {
    const { id, isRunning, facts } = node;
    const load = isRunning ? [facts.connections, facts.deliveries] : ['-', '-'];
    return [
      id,
      id === view.leader?.id ? `${stateText(node)}, leads` : stateText(node),
      ...[...load, facts.region].map((fact) => String(fact ?? '')),
      `${String(facts.proxy_address)}:${String(facts.smtp_port)}`,
    ];
  });
  const heading = ['NODE', 'STATE', ' CLIENTS', ' DELIVERIES', 'REGION', 'SMTP'];
  const active = view.nodes.filter(({ state }) => state === 'active').length;
  const last = `${active} of ${pluralize(view.nodes.length, 'node')} in service.`;
  return { lines: [...table(heading, rows), last], data: view };
}
