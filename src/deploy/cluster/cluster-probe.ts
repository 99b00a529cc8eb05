// Asks the running nodes for their state. Every question uses a new connection, which also proves
// that clients can still connect with the certificates and passwords that were just deployed.

import { readFileSync } from 'node:fs';
import { reasonOf } from '../../base/errors.js';
import { type ConfigStatus, parseConfigStatus } from '../../base/reports/config-status.js';
import { asciiText } from '../../base/text/text-encoding.js';
import { CliError, withCliError } from '../../cli/frame/errors.js';
import type { NodeAddress } from '../../cli/frame/node-client.js';
import type { ClientProfile } from '../../cli/frame/profile.js';
import { CliSession } from '../../cli/frame/session.js';
import type { Terminal } from '../../cli/frame/terminal.js';
import { lookAtMembers } from '../../cli/monitoring/cluster-watch.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { type InfoFields, infoOf, type StoreView } from '../../diagnostics/cluster-view.js';
import { isBookkeepingKey } from '../../mail/cli/restore/bookkeeping-keys.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { mailNamespacesOf, type NodeFolder } from '../files/node-folder.js';
import type { NodeSettings } from '../files/node-settings.js';
import type { FileSet } from '../hosts/protocol.js';

const REPLY_TIMEOUT_MS = 5_000;
const DEFAULT_PORT = 6379;
const SCAN_COUNT = 1_000;

export interface LiveNode {
  readonly version: string;
  readonly config: ConfigStatus;
  /** Why the node does not serve clients; empty if it does. */
  readonly unready: string;
  /** Empty for a mail node. */
  readonly info: InfoFields;
}

type PemTexts = Partial<Record<'ca' | 'cert' | 'key', string>>;

export class ClusterProbe {
  readonly #terminal: Terminal;
  readonly #profile: ClientProfile;
  readonly #pems: PemTexts = {};
  readonly #mailNamespaces: readonly string[];
  /** The client addresses of each store node. It has two while a deployment changes its port. */
  readonly #addresses = new Map<string, NodeAddress[]>();
  /** The store node that was last seen ready. */
  #preferred = '';

  constructor(terminal: Terminal, profile: ClientProfile, folders: readonly NodeFolder[]) {
    this.#terminal = terminal;
    this.#profile = profile;
    this.#mailNamespaces = mailNamespacesOf(folders);
    const { cacert: ca, cert, key } = profile.files;
    for (const [name, file] of Object.entries({ ca, cert, key })) {
      if (file !== undefined)
        this.#pems[name as keyof PemTexts] = asciiText(withCliError(() => readFileSync(file)));
    }
    for (const node of folders) this.addAddress(node, node.settings);
  }

  addAddress({ id, host, isStore }: NodeFolder, settings: NodeSettings): void {
    if (!isStore) return;
    const advertised = settings.given(atlasSettings.advertiseAddr);
    const plainPort = settings.given(atlasSettings.listen)?.port ?? DEFAULT_PORT;
    const port = this.#profile.address.tls ? settings.value(atlasSettings.tlsPort) : plainPort;
    const known = this.#addresses.get(id) ?? [];
    for (const at of [{ host, port }, ...(advertised ? [advertised] : [])]) {
      if (!known.some((each) => each.host === at.host && each.port === at.port)) known.push(at);
    }
    this.#addresses.set(id, known);
  }

  /** The administrator's login, for helios-cli on a store host. */
  get profileFiles(): FileSet {
    const { tls, username, password } = this.#profile.address;
    const login = [username, password].map(encodeURIComponent).join(':');
    const url = `valkey${tls ? 's' : ''}://${login}@${this.#hostsOf(null).map(formatEndpoint)}`;
    const paths = Object.keys(this.#pems).map((name) => [name === 'ca' ? 'cacert' : name, name]);
    const texts = { ...this.#pems, profile: JSON.stringify({ url, ...Object.fromEntries(paths) }) };
    return Object.fromEntries(
      Object.entries(texts).map(([name, text]) => [name, Buffer.from(text).toString('base64')]),
    );
  }

  /** Connects to one store node, or to any if `node` is null. Rejects with a CliError. */
  use<T>(node: NodeFolder | null, action: (session: CliSession) => Promise<T>): Promise<T> {
    return this.#withSession({ hosts: this.#hostsOf(node) }, this.#pems, action);
  }

  /** Returns the reason instead if the node does not answer. */
  async status(node: NodeFolder): Promise<LiveNode | string> {
    const status = await this.statusOrError(node);
    return status instanceof Error ? status.message : status;
  }

  statusOrError(node: NodeFolder): Promise<LiveNode | Error> {
    const status = node.isStore ? this.#storeStatus(node) : this.#mailStatus(node);
    return status.catch((error: Error) => error);
  }

  /** The members as `node` sees them. Returns the reason instead if it does not answer. */
  view(node: NodeFolder | null): Promise<StoreView | string> {
    return this.use(node, lookAtMembers).catch(reasonOf);
  }

  /** True if any store node serves clients. */
  async isServing(): Promise<boolean> {
    const answers = [...this.#addresses].map(async ([id, hosts]) => {
      await this.#withSession({ hosts }, this.#pems, (session) =>
        session.ask(['RAFT.READY'], REPLY_TIMEOUT_MS),
      );
      return id;
    });
    this.#preferred = await Promise.any(answers).catch(() => '');
    return this.#preferred !== '';
  }

  /** True if the store node is known to have no keys but the bookkeeping of mail nodes. */
  hasOnlyBookkeeping(node: NodeFolder, info: InfoFields): Promise<boolean> {
    const databases = [...info].flatMap(([field]) => /^db(\d+)$/.exec(field)?.[1] ?? []);
    return this.use(node, async (session) => {
      const client = await session.connected();
      for (const database of databases) {
        await client.ask(['SELECT', database], REPLY_TIMEOUT_MS);
        let cursor = '0';
        do {
          const reply = await client.ask(['SCAN', cursor, 'COUNT', SCAN_COUNT], REPLY_TIMEOUT_MS);
          const [next, keys] = reply as [string, string[]];
          if (!keys.every((key) => isBookkeepingKey(key, this.#mailNamespaces))) return false;
          cursor = next;
        } while (cursor !== '0');
      }
      return true;
    }).catch(() => false);
  }

  /** Why the store rejects the credentials in a mail node's folder; empty if it accepts them. */
  async loginProblem({ settings, files }: NodeFolder): Promise<string> {
    const url = settings.given(mailSettings.storeUrl);
    const password = settings.given(mailSettings.storePassword) ?? url?.password;
    if (url === undefined || !password) return '';
    const { storeCa: ca, storeCert: cert, storeKey: key } = mailSettings;
    const pems: PemTexts = {};
    for (const [name, row] of Object.entries({ ca, cert, key })) {
      const contents = files[settings.value(row) ?? ''];
      if (contents !== undefined)
        pems[name as keyof PemTexts] = asciiText(Buffer.from(contents, 'base64'));
    }
    // Files that exist only on the host cannot be tested from here.
    const identity = pems.cert !== undefined && pems.key !== undefined ? pems : {};
    const login = { hosts: this.#hostsOf(null), username: url.username, password };
    return this.#withSession(login, { ...this.#pems, ...identity }, (session) =>
      session.connected(),
    ).then(() => '', reasonOf);
  }

  #storeStatus(node: NodeFolder): Promise<LiveNode> {
    return this.use(node, async (session) => {
      const client = await session.connected();
      const unready = await client.ask(['RAFT.READY'], REPLY_TIMEOUT_MS).then(() => '', reasonOf);
      const info = infoOf(await client.ask(['INFO'], REPLY_TIMEOUT_MS));
      if (unready === '') this.#preferred = node.id;
      const config = parseConfigStatus((name) => info.get(name));
      return { version: info.get('helios_version') ?? '', config, unready, info };
    });
  }

  #mailStatus({ id, settings }: NodeFolder): Promise<LiveNode> {
    return this.use(null, async (session) => {
      const { nodes } = await lookAtCluster(
        await session.store(),
        settings.value(mailSettings.namespace),
      );
      const name = settings.given(mailSettings.nodeId) ?? id;
      const facts = nodes.find((each) => each.id === name && each.isRunning)?.facts;
      if (facts === undefined)
        throw new CliError(`the store has no heartbeat of the node ID ${name}`);
      const config = parseConfigStatus((field) => facts[field]);
      return { version: String(facts.version ?? ''), config, unready: '', info: new Map() };
    });
  }

  #hostsOf(node: NodeFolder | null): NodeAddress[] {
    const ids = node === null ? new Set([this.#preferred, ...this.#addresses.keys()]) : [node.id];
    return [...ids].flatMap((id) => this.#addresses.get(id) ?? []);
  }

  async #withSession<T>(
    at: Partial<ClientProfile['address']>,
    pems: PemTexts,
    action: (session: CliSession) => Promise<T>,
  ): Promise<T> {
    const session = new CliSession(
      this.#terminal,
      false,
      { ...this.#profile.address, ...at },
      () => pems,
    );
    try {
      return await action(session);
    } catch (error) {
      throw new CliError(reasonOf(error).replaceAll('\n', '; '), { cause: error });
    } finally {
      session.close();
    }
  }
}
