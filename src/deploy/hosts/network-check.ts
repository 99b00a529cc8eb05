// Checks that new ports are free, and that nodes reach each other under their configured addresses.
// A working ssh login proves neither: its destination may be an alias, or lead through a jump host.

import { randomUUID } from 'node:crypto';
import { CliError } from '../../cli/frame/errors.js';
import { type Endpoint, formatEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { grpcEndpointOf } from '../../store/settings/grpc-address.js';
import type { NodeFolder } from '../files/node-folder.js';
import type { NodeSettings } from '../files/node-settings.js';
import { raftAddressOf } from '../init/node-config.js';
import { type DeployRun, forEachNode, type TargetNode } from '../run.js';
import type { HostLink } from './host-link.js';
import type { LockedHost } from './locks.js';
import { probePort } from './port-probe.js';

/** A node as this run leaves it. */
interface NetworkNode extends NodeFolder {
  readonly link: HostLink;
  /** The settings with which it may be running now. Empty for a new node. */
  readonly installed: readonly NodeSettings[];
}

/** A connection that a node needs. */
interface Route {
  readonly target: NetworkNode;
  readonly address: Endpoint;
  /** The port on which the target listens. */
  readonly port: number;
}

/** Existing ports and routes are not checked, so that a partition never blocks a repair. */
export async function checkNetwork(
  run: DeployRun,
  targets: readonly TargetNode[],
  hosts: readonly LockedHost[],
): Promise<void> {
  const nodes = hosts.flatMap(({ folder, link, state }): NetworkNode[] => {
    const target = targets.find(({ id }) => id === folder.id);
    if (target === undefined)
      return state.version === '' ? [] : [{ ...folder, link, installed: [folder.settings] }];
    return [{ ...target, installed: target.previous ? [target.previous, ...target.attempts] : [] }];
  });
  const routes = new Map(nodes.map((node) => [node, newRoutesOf(node, nodes)]));
  const fromHere = run.options.ids.length > 0 ? [] : nodes.flatMap(newClientRouteTo);
  const wanted = [...routes.values(), fromHere].flat();
  const greetings = new Map<NetworkNode, Map<number, string>>();
  const problemsOf = async (list: readonly Route[], probe: typeof probePort, from: string) => {
    const problems = list.map(async ({ target, address, port }) => {
      const error = await probe(address, greetings.get(target)?.get(port) ?? '');
      if (error === '') return [];
      return (
        `${from} cannot reach ${target.id} at ${formatEndpoint(address)} (${error}). ` +
        'Check the firewall, and that the address is not only an ssh alias'
      );
    });
    return (await Promise.all(problems)).flat();
  };
  try {
    await forEachNode(nodes, async (node) => {
      const ports = wanted.filter(({ target }) => target === node).map(({ port }) => port);
      greetings.set(node, await openPorts(node, ports));
    });
    await forEachNode(nodes, async (node) => {
      const { link } = node;
      const ownRoute = fromHere.filter(({ target }) => target === node);
      const problems = await Promise.all([
        problemsOf(routes.get(node)!, (...args) => link.call('probePort', ...args), 'its host'),
        problemsOf(ownRoute, probePort, 'this machine'),
      ]);
      if (problems.flat().length > 0) throw new CliError(problems.flat().join('\n'));
    });
  } finally {
    await Promise.allSettled(nodes.map(({ link }) => link.call('closePorts')));
  }
}

/** Listens on the node's new ports, and on `wanted` ones that are free. Returns their greetings. */
async function openPorts(
  node: NetworkNode,
  wanted: readonly number[],
): Promise<Map<number, string>> {
  const { link, installed, settings, isStore } = node;
  const known = installed.flatMap((each) => listenersOf(isStore, each)).map(({ port }) => port);
  const greetings = new Map<number, string>();
  const problems: string[] = [];
  for (const at of listenersOf(isStore, settings)) {
    const isNew = !known.includes(at.port);
    if (!isNew && !wanted.includes(at.port)) continue;
    const greeting = randomUUID();
    const error = await link.call('openPort', at, greeting);
    if (error === '') greetings.set(at.port, greeting);
    else if (isNew) {
      const cause = error === 'EADDRINUSE' ? 'the port is in use' : error;
      problems.push(`it cannot listen on ${formatEndpoint(at)}: ${cause}`);
    }
  }
  if (problems.length > 0) throw new CliError(problems.join('\n'));
  return greetings;
}

function newRoutesOf(source: NetworkNode, nodes: readonly NetworkNode[]): Route[] {
  const isNew = source.installed.length === 0;
  return nodes
    .filter((target) => target.isStore && target !== source)
    .flatMap((target) => {
      const addressOf = arePeers(source, target) ? peerAddressOf : clientAddressOf;
      const route = routeTo(target, addressOf);
      if (!source.isStore && !connectsDirectly(source, route.address)) return [];
      return isNew || hasMoved(target, addressOf) ? [route] : [];
    });
}

function newClientRouteTo(target: NetworkNode): Route[] {
  if (!target.isStore || target.installed.length > 0) return [];
  const { port } = routeTo(target, clientAddressOf);
  return [{ target, address: { host: target.host, port }, port }];
}

type AddressReader = (host: string, settings: NodeSettings) => Omit<Route, 'target'>;

function routeTo(target: NetworkNode, addressOf: AddressReader): Route {
  return { target, ...addressOf(target.host, target.settings) };
}

function hasMoved({ host, installed, settings }: NetworkNode, addressOf: AddressReader): boolean {
  const textOf = (each: NodeSettings): string => formatEndpoint(addressOf(host, each).address);
  return !installed.map(textOf).includes(textOf(settings));
}

const peerAddressOf: AddressReader = (host, settings) => ({
  address: raftAddressOf(settings, host),
  port: settings.value(atlasSettings.raftAddr).port,
});

const clientAddressOf: AddressReader = (host, settings) => {
  const port = settings.value(atlasSettings.tlsPort) || settings.value(atlasSettings.listen).port;
  return { address: { host, port }, port };
};

/** True for two members of one shard. */
export function arePeers(a: NodeFolder, b: NodeFolder): boolean {
  const lists = (one: NodeFolder, other: NodeFolder): boolean =>
    (one.settings.given(atlasSettings.raftPeers) ?? []).some(
      ({ id }) => id === other.settings.value(atlasSettings.raftNodeId),
    );
  return a.isStore && (lists(a, b) || lists(b, a));
}

/** False if the mail node uses a load balancer, for example. */
function connectsDirectly({ settings }: NodeFolder, address: Endpoint): boolean {
  const hosts = settings.given(mailSettings.storeUrl)?.hosts ?? [];
  return hosts.some((each) => formatEndpoint(each) === formatEndpoint(address));
}

function listenersOf(isStore: boolean, settings: NodeSettings): Endpoint[] {
  const listeners = isStore ? storeListenersOf(settings) : mailListenersOf(settings);
  return listeners.flatMap((at) => (at && at.port !== 0 ? [at] : []));
}

function storeListenersOf(settings: NodeSettings): (Endpoint | null | undefined)[] {
  const listen = settings.value(atlasSettings.listen);
  const gatewayListen = settings.value(atlasSettings.gatewayListen);
  const grpc = grpcEndpointOf({ grpcAddr: settings.value(atlasSettings.grpcAddr), gatewayListen });
  const hasMetrics = settings.given(atlasSettings.metricsEnabled);
  const metrics = hasMetrics
    ? settings.value(atlasSettings.metricsPort)
    : settings.given(atlasSettings.metricsPort);
  return [
    listen,
    { host: listen.host, port: settings.value(atlasSettings.tlsPort) },
    { host: listen.host, port: settings.value(atlasSettings.sentinelPort) },
    settings.value(atlasSettings.raftEnabled) ? settings.value(atlasSettings.raftAddr) : null,
    gatewayListen,
    grpc instanceof InvalidValue ? null : grpc,
    hasMetrics === false ? null : metrics,
  ];
}

function mailListenersOf(settings: NodeSettings): Endpoint[] {
  const host = settings.value(mailSettings.smtpHost);
  const listed = (settings.given(mailSettings.smtpPorts) ?? []).map(({ port }) => port);
  const ports = listed.length > 0 ? listed : [settings.value(mailSettings.smtpPort)];
  return [
    ...ports.map((port) => ({ host, port })),
    {
      host: settings.value(mailSettings.metricsHost),
      port: settings.value(mailSettings.metricsPort),
    },
  ];
}
