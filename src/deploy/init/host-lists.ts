// Makes the peer lists and the store URLs follow a change of the inventory.

import { formatEndpoint, parseEndpoint } from '../../config/endpoint.js';
import type { Peer } from '../../config/peers.js';
import { InvalidValue } from '../../config/problem.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import type { DeploymentDirectory } from './directory.js';
import { type InventoryNode, isStoreNode, shardsOf } from './inventory.js';
import { configNameOf, NodeConfig, raftAddressOf } from './node-config.js';
import { PROFILE_FILE } from './templates.js';

export interface InventoryChange {
  readonly before: readonly InventoryNode[];
  readonly after: readonly InventoryNode[];
}

/** The second group is the list of hosts. */
const STORE_URL = /((?:valkey|redis)s?:\/\/(?:[^\s"'@]*@)?)([^\s"'/?]+)/g;

/** Keeps the peers that the deployment has never had. `folders` lists all that it has had. */
export function stagePeerLists(
  directory: DeploymentDirectory,
  { before, after }: InventoryChange,
  folders: readonly string[],
): void {
  const memberIdOf = (id: string): string =>
    directory.has(configNameOf(id))
      ? new NodeConfig(directory, id).settings.value(atlasSettings.raftNodeId)
      : id;
  const managed = folders.filter((id) => id.startsWith('node-')).map(memberIdOf);
  const members = after.filter(isStoreNode).map(({ id, host, shard }) => {
    const config = new NodeConfig(directory, id);
    const hasMoved = !before.some((old) => old.id === id && old.host === host);
    const address = raftAddressOf(config.settings, host);
    const peer = { id: memberIdOf(id), address: hasMoved ? { host, port: address.port } : address };
    return { config, shard, peer, hasMoved };
  });
  for (const { config, shard } of members) {
    const listed = config.settings.value(atlasSettings.raftPeers);
    const peers = members
      .filter((member) => member.shard === shard)
      .map(({ peer, hasMoved }): Peer => {
        return (hasMoved ? undefined : listed.find(({ id }) => id === peer.id)) ?? peer;
      });
    config.setPeers([...peers, ...listed.filter(({ id }) => !managed.includes(id))]);
  }
}

/** Clients learn the other shards from the first. Returns the URL files that name no store node. */
export function stageStoreUrls(
  directory: DeploymentDirectory,
  { before, after }: InventoryChange,
): string[] {
  const old = firstShardHosts(before);
  const wanted = firstShardHosts(after);
  if (old.length === 0 || String(old) === String(wanted)) return [];
  const mailFiles = after
    .filter((node) => !isStoreNode(node))
    .map(({ id }) => [`${id}/etc/store.url`, configNameOf(id)]);
  const skipped: string[] = [];
  for (const names of [[PROFILE_FILE], ...mailFiles]) {
    let isFound = false;
    for (const name of names.filter((each) => directory.has(each))) {
      const text = directory.read(name);
      const edited = text.replace(STORE_URL, (url, start, hosts) => {
        const addresses = followHosts(hosts.split(','), old, wanted);
        isFound ||= addresses !== null;
        return addresses === null ? url : start + addresses.join(',');
      });
      if (edited !== text) directory.stage(name, edited);
    }
    if (!isFound) skipped.push(names[0]!);
  }
  return skipped;
}

function firstShardHosts(nodes: readonly InventoryNode[]): string[] {
  const [first] = shardsOf(nodes);
  return nodes.filter(({ shard }) => shard === first).map(({ host }) => host);
}

/** Null for a list without any store node, such as the address of a load balancer. */
function followHosts(
  addresses: readonly string[],
  old: readonly string[],
  wanted: readonly string[],
): string[] | null {
  const entries = addresses.map((text) => {
    const at = parseEndpoint(text, false);
    return at instanceof InvalidValue ? { text, host: text, port: null } : { text, ...at };
  });
  const model = entries.find(({ host }) => old.includes(host) || wanted.includes(host));
  if (model === undefined) return null;
  const kept = entries.filter(({ host }) => wanted.includes(host) || !old.includes(host));
  const added = wanted.filter(
    (host) => (kept.length === 0 || !old.includes(host)) && !kept.some((at) => at.host === host),
  );
  const { port } = model;
  return [
    ...kept.map(({ text }) => text),
    ...added.map((host) => (port === null ? host : formatEndpoint({ host, port }))),
  ];
}
