// A model of one machine: its files, its accounts and its systemd.

import { configFileOf, SERVICES, type ServiceName } from '../../../src/deploy/hosts/protocol.js';
import { atlasSettings } from '../../../src/store/settings/atlas-settings.js';
import { RESTORE_MARKER_FILE } from '../../../src/store/storage/restore-mark.js';
import { ModelDaemon } from './daemon.js';
import { DATA_FILE, type ModelData } from './data.js';
import { ModelFiles, newDirectory } from './file-system.js';
import type { ModelSite } from './site.js';

const HOME = '/var/lib/helios';

export class ModelHost {
  readonly site: ModelSite;
  readonly address: string;
  readonly files = new ModelFiles(newDirectory());
  readonly accounts = { passwd: new Map([['root', 0]]), group: new Map([['root', 0]]) };
  readonly daemons = new Map<ServiceName, ModelDaemon>();
  /** What systemd has read. */
  readonly units = new Map<ServiceName, string>();
  readonly enabled = new Set<ServiceName>();
  /** Services that have reached their start limit. */
  readonly failed = new Set<ServiceName>();
  /** The greetings of listeners, by port. */
  readonly ports = new Map<number, string>([[22, 'SSH']]);
  readonly firewalled = new Set<number>();
  readonly locks = new Map<string, (socket: { end(text: string): void }) => void>();
  /** Replaces the status and the output of the command lines that contain the key. */
  readonly results = new Map<string, readonly [number, string]>();
  /** Unless it is 0, ssh exits with this status instead of starting the agent. */
  sshStatus = 0;
  clockAheadMs = 0;
  freeMemory = 2 ** 30;
  loadMs = 0;
  catchUpMs = 0;
  dataDirectory = `${HOME}/atlasd`;

  constructor(site: ModelSite, address: string) {
    this.site = site;
    this.address = address;
    for (const path of ['/etc/systemd/system', '/var/lib', '/run'])
      this.files.mkdirSync(path, { recursive: true });
    this.files.put('/usr/bin/node', 'v20');
    this.files.root.entries!.set('srv', site.sharedFiles.root);
  }

  get now(): number {
    return Date.now() + this.clockAheadMs;
  }

  get store(): ModelDaemon | undefined {
    return this.daemons.get('helios-atlasd');
  }

  get serviceFiles(): ModelFiles {
    return new ModelFiles(this.files.root, this.accounts.passwd.get('helios'));
  }

  get data(): ModelData | null {
    return JSON.parse(this.files.text(`${this.dataDirectory}/${DATA_FILE}`) || 'null');
  }

  set data(data: ModelData | null) {
    if (data === null) this.files.remove(this.dataDirectory);
    else this.serviceFiles.put(`${this.dataDirectory}/${DATA_FILE}`, JSON.stringify(data));
  }

  /** Empty if the service is not installed. */
  versionOf(program: string): string {
    const file = this.files.find(`/usr/local/sbin/${program}`);
    return file?.mode === 0o755 ? String(file.bytes) : '';
  }

  unitOnDisk(service: ServiceName): string {
    const unit = `/etc/systemd/system/${service}.service`;
    const dropIns = this.files.names(`${unit}.d`).filter((name) => name.endsWith('.conf'));
    const texts = [unit, ...dropIns.map((name) => `${unit}.d/${name}`)].map(this.files.text);
    return texts[0] === '' ? '' : texts.join('');
  }

  /** Returns the output, or throws it. */
  async systemctl(verb: string, service: ServiceName): Promise<string> {
    const daemon = this.daemons.get(service);
    if (verb === '--version') return 'systemd 246';
    if (verb === 'show') return String(daemon?.pid ?? 0);
    if (verb === 'is-active') {
      if (daemon?.isLoaded) return 'active';
      throw new Error(daemon || this.failed.has(service) ? 'activating' : 'inactive');
    }
    if (verb === 'daemon-reload')
      for (const it of SERVICES) this.units.set(it, this.unitOnDisk(it));
    else if (!this.units.get(service) && !this.unitOnDisk(service)) throw new Error('no such unit');
    else if (verb === 'enable') this.enabled.add(service);
    else if (verb === 'disable') this.enabled.delete(service);
    else if (verb === 'reset-failed') this.failed.delete(service);
    else if (verb === 'stop') this.site.stop(daemon, 'stop');
    else if (verb === 'reload') this.site.reload(daemon!);
    else await this.#restart(service);
    return '';
  }

  crash({ service }: ModelDaemon): void {
    this.daemons.delete(service);
    this.failed.add(service);
  }

  async #restart(service: ServiceName): Promise<void> {
    const old = this.daemons.get(service);
    this.site.stop(old, 'restart');
    const { files, serviceFiles } = this;
    const mayRead = files.find(configFileOf(service))?.gid === serviceFiles.gid;
    if (this.failed.has(service) || !mayRead || this.versionOf(service) === '')
      throw new Error('cannot start');
    if (this.ports.size > 1) throw new Error('a port is in use');
    files.mkdirSync(HOME, { recursive: true });
    files.chownSync(HOME, serviceFiles.uid, serviceFiles.gid);
    const daemon = new ModelDaemon(this, service);
    if (service === 'helios-atlasd') this.#openData(daemon);
    files.put(`/proc/${daemon.pid}/exe`, files.text('/usr/bin/node'));
    this.daemons.set(service, daemon);
    this.site.started(daemon, old === undefined);
    while (!daemon.isLoaded) await this.site.nextTick();
    if (this.daemons.get(service) !== daemon) throw new Error('the service has exited');
  }

  #openData({ settings }: ModelDaemon): void {
    const files = this.serviceFiles;
    const directory = settings.value(atlasSettings.dataDir);
    this.dataDirectory = directory;
    files.mkdirSync(`${directory}/appendonlydir`, { recursive: true });
    const isOwn = files
      .walk(directory)
      .every(([, it]) => it.uid === files.uid && it.gid === it.uid);
    if (!isOwn || files.existsSync(`${directory}/${RESTORE_MARKER_FILE}`))
      throw new Error('unusable data');
    const raft = settings.given(atlasSettings.raftDataDir) ?? `${directory}/raft`;
    if (this.data?.isSeed && files.text(`${raft}/vote`) !== this.data.cluster)
      this.site.violations.push(`${this.address} starts on a part of the restored data`);
  }
}
