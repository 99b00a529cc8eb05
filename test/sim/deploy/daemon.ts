// A model of a running helios-atlasd or helios-smtp: what it has read, and how far it has started.

import { createHash } from 'node:crypto';
import { featureLevelOf } from '../../../src/base/feature-levels.js';
import { CONFIG_IN_EFFECT, type ConfigStatus } from '../../../src/base/reports/config-status.js';
import { NodeSettings } from '../../../src/deploy/files/node-settings.js';
import {
  configFileOf,
  type FileSet,
  type ServiceName,
  textIn,
  USERS_FILE,
} from '../../../src/deploy/hosts/protocol.js';
import { atlasSettings } from '../../../src/store/settings/atlas-settings.js';
import type { ModelHost } from './host.js';

/** The comment `# fault: NAME` in a configuration file stands for a setting with that effect. */
export type ConfigFault =
  | 'is invalid'
  | 'is deprecated'
  | 'fails to start'
  | 'fails to reload'
  | 'crashes'
  | 'refuses clients'
  | 'times out'
  | 'finds no leader'
  | 'keeps its users';

const { metricsPort, tlsPort, dataDir, raftNodeId, raftPeers } = atlasSettings;
const parsed = new Map<string, NodeSettings>();
let lastPid = 1;

export class ModelDaemon {
  readonly pid = ++lastPid;
  readonly host: ModelHost;
  readonly service: ServiceName;
  readonly version: string;
  readonly unit: string;
  readonly startSettings: NodeSettings;
  readonly #startConfig: string;
  loadedAt: number;
  caughtUpAt: number;
  files: FileSet = {};
  settings!: NodeSettings;
  config: ConfigStatus = CONFIG_IN_EFFECT;

  constructor(host: ModelHost, service: ServiceName) {
    this.host = host;
    this.service = service;
    this.version = host.versionOf(service);
    this.unit = host.units.get(service)!;
    this.loadedAt = Date.now() + host.loadMs;
    this.caughtUpAt = this.loadedAt + host.catchUpMs;
    this.#read();
    this.startSettings = this.settings;
    this.#startConfig = textIn(this.files, configFileOf(service));
  }

  get id(): string {
    return /node_id: (\S+)/.exec(this.#startConfig)![1]!;
  }

  get isLoaded(): boolean {
    return Date.now() >= this.loadedAt;
  }

  get peers(): string[] {
    const peers = this.startSettings.value(raftPeers).map(({ id }) => id);
    return [...new Set([this.id, ...peers])];
  }

  get offeredLevel(): number {
    return Math.min(this.settings.levelCap, featureLevelOf(this.version)!);
  }

  has(fault: ConfigFault): boolean {
    return this.#startConfig.includes(`fault: ${fault}`);
  }

  accepts(user: string, password: string): boolean {
    const hash = createHash('sha256').update(password).digest('hex');
    return new RegExp(`^user ${user} .*#${hash}`, 'm').test(textIn(this.files, USERS_FILE));
  }

  reload(): void {
    const text = this.host.files.text(configFileOf(this.service));
    if (text.includes('fault: fails to reload')) {
      this.config = { ...this.config, readAt: this.host.now, reloadError: 'bad key' };
      return;
    }
    this.#read();
    const needsRestart = [metricsPort, tlsPort, dataDir, raftNodeId]
      .filter((row) => this.settings.configText(row) !== this.startSettings.configText(row))
      .map(({ path }) => path);
    const overridden = text.includes('fault: keeps its users') ? ['user app'] : [];
    this.config = { ...this.config, needsRestart, overridden };
  }

  #read(): void {
    const files = this.host.files.walk('/etc/helios').filter(([, { bytes }]) => bytes);
    this.files = Object.fromEntries(
      files.map(([path, it]) => [path, it.bytes!.toString('base64')]),
    );
    const key = this.files[configFileOf(this.service)]!;
    if (!parsed.has(key)) parsed.set(key, new NodeSettings(this.service, this.files));
    this.settings = parsed.get(key)!;
    this.config = { ...CONFIG_IN_EFFECT, readAt: this.host.now };
  }
}
