// Edits the values in a node's configuration file that follow from the inventory. The file belongs
// to the operator, so all other text stays as it is.

import { type Document, isNode, isScalar, isSeq, parseDocument } from 'yaml';
import { decodeTextLossily } from '../../base/text/text-encoding.js';
import { CliError } from '../../cli/frame/errors.js';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../config/endpoint.js';
import type { Peer } from '../../config/peers.js';
import { InvalidValue } from '../../config/problem.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { NodeSettings } from '../files/node-settings.js';
import { configFileOf } from '../hosts/protocol.js';
import type { DeploymentDirectory } from './directory.js';
import { peerText, RAFT_PORT } from './templates.js';

const PEERS = atlasSettings.raftPeers.path;
const ADVERTISED_ADDRESSES = ['atlas.advertise_addr', 'atlas.raft.advertise_addr'];
/** These follow the host only if they name it. */
const LOCAL_ADDRESSES = [
  'atlas.listen',
  'atlas.raft.bind_addr',
  'gateway.listen',
  'gateway.grpc_addr',
  'observability.metrics_port',
];
const LOCAL_HOSTS = [
  'smtp.host',
  'smtp.api.host',
  'smtp.hostname',
  'metrics.host',
  'proxy.address',
  'next_hop.source_address',
];
/** Settings that are unlikely to be right for another machine. */
const MACHINE_SETTINGS = [
  'atlas.availability_zone',
  'atlas.raft.priority',
  'atlas.raft.tls_key_file',
  'smtp.hostname',
  'store.zone',
  'proxy.address',
  'proxy.region',
  'next_hop.source_address',
  'next_hop.helo',
];

export function configNameOf(id: string): string {
  return `${id}/etc/${id.startsWith('mail-') ? 'smtp' : 'atlasd'}.yaml`;
}

/** Each change is staged at once. Methods throw CliError. */
export class NodeConfig {
  readonly #directory: DeploymentDirectory;
  readonly #id: string;

  constructor(directory: DeploymentDirectory, id: string) {
    this.#directory = directory;
    this.#id = id;
  }

  /** For a store node. */
  get settings(): NodeSettings {
    const contents = this.#directory.readBytes(configNameOf(this.#id)).toString('base64');
    return new NodeSettings('helios-atlasd', { [configFileOf('helios-atlasd')]: contents });
  }

  /** The settings in this file that the operator should review after a change of the host. */
  get machineSettings(): string[] {
    const document = this.#parse();
    return MACHINE_SETTINGS.filter((path) => document.hasIn(path.split('.')));
  }

  setNodeId(id: string): void {
    this.#set(id.startsWith('mail-') ? 'node_id' : atlasSettings.raftNodeId.path, id);
  }

  setRole(role: string): void {
    const { raftRole } = atlasSettings;
    if (this.settings.value(raftRole) !== role) this.#set(raftRole.path, role);
  }

  moveHost(from: string, to: string): void {
    for (const path of [...ADVERTISED_ADDRESSES, ...LOCAL_ADDRESSES]) {
      const at = parseEndpoint(String(this.#parse().getIn(path.split('.'))), true);
      if (at instanceof InvalidValue) continue;
      if (at.host === from || ADVERTISED_ADDRESSES.includes(path))
        this.#set(path, formatEndpoint({ host: to, port: at.port }));
    }
    for (const path of LOCAL_HOSTS) {
      if (this.#parse().getIn(path.split('.')) === from) this.#set(path, to);
    }
  }

  /** Does nothing if the node finds its cluster without a peer list. */
  setPeers(peers: readonly Peer[]): void {
    const text = this.#text;
    const list = this.#parse().getIn(PEERS.split('.'), true);
    const entries = peers.map(peerText);
    const current = this.settings.value(atlasSettings.raftPeers).map(peerText);
    if (!isNode(list) || current.length === 0 || String(current) === String(entries)) return;
    const [start] = list.range!;
    if (isSeq(list) && !list.flow) {
      const indent = ' '.repeat(start - text.lastIndexOf('\n', start) - 1);
      const lineEnd = text.includes('\r\n') ? '\r\n' : '\n';
      this.#replace(list.range!, entries.map((entry) => `- ${entry}`).join(lineEnd + indent));
    } else this.#replace(list.range!, `[${entries.join(', ')}]`);
  }

  get #text(): string {
    return decodeTextLossily(this.#directory.readBytes(configNameOf(this.#id)));
  }

  #parse(): Document {
    const document = parseDocument(this.#text);
    const [error] = document.errors;
    if (error === undefined) return document;
    throw new CliError(
      `${configNameOf(this.#id)}: invalid YAML in line ${error.linePos?.[0].line}`,
    );
  }

  #set(path: string, value: string): void {
    const document = this.#parse();
    const old = document.getIn(path.split('.'), true);
    if (isScalar(old) && old.value !== null) {
      this.#replace(old.range!, /^[a-z][\w-]*$/.test(value) ? value : JSON.stringify(value));
      return;
    }
    document.setIn(path.split('.'), value);
    this.#directory.stage(configNameOf(this.#id), document.toString({ lineWidth: 0 }));
  }

  /** The range of a block ends with its line break, which stays. */
  #replace([start, end]: readonly number[], replacement: string): void {
    const text = this.#text;
    const rest = text.slice(text.slice(0, end).trimEnd().length);
    this.#directory.stage(configNameOf(this.#id), text.slice(0, start) + replacement + rest);
  }
}

/** Where the other members reach a store node on `host`. */
export function raftAddressOf(settings: NodeSettings, host: string): Endpoint {
  const { raftAdvertiseAddr, raftPeers, raftNodeId, raftAddr } = atlasSettings;
  const own = settings.value(raftPeers).find(({ id }) => id === settings.value(raftNodeId));
  const port = settings.given(raftAddr)?.port ?? RAFT_PORT;
  return settings.given(raftAdvertiseAddr) ?? own?.address ?? { host, port };
}
