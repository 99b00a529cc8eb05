// Reads a node's configuration file on the workstation. Only its host can validate it, because the
// files that it names are there.

import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { decodeText } from '../../base/text/text-encoding.js';
import { InvalidValue } from '../../config/problem.js';
import type { Program, Rows, Setting } from '../../config/setting.js';
import { type SettingSource, Sources } from '../../config/sources.js';
import { MAIL, mailSettings } from '../../mail/settings/settings.js';
import { ATLASD, atlasSettings } from '../../store/settings/atlas-settings.js';
import {
  configFileOf,
  type FileSet,
  SERVICE_HOME,
  type ServiceName,
  textIn,
} from '../hosts/protocol.js';

const RESTART_SETTINGS: Readonly<Record<ServiceName, readonly Setting[]>> = {
  'helios-atlasd': Object.values<Setting>(atlasSettings).filter(
    ({ set, secret, scope }) => set !== 'live' && secret !== true && scope !== 'cluster',
  ),
  'helios-smtp': Object.values<Setting>(mailSettings).filter(({ needsRestart }) => needsRestart),
};

/** Takes secret files from the node's folder instead of this machine. */
class FolderSources extends Sources<Rows> {
  readonly #files: FileSet;

  constructor(program: Program<Rows>, files: FileSet) {
    super(program);
    this.#files = files;
  }

  override give(row: Setting, given: SettingSource): void {
    if (row.fileOf === undefined) super.give(row, given);
    else if (given.text in this.#files) {
      super.give(row.fileOf, { ...given, text: textIn(this.#files, given.text).trim() });
    }
  }
}

export class NodeSettings {
  readonly #service: ServiceName;
  readonly #sources: FolderSources;

  constructor(service: ServiceName, files: FileSet) {
    const path = configFileOf(service);
    this.#service = service;
    this.#sources = new FolderSources(service === 'helios-atlasd' ? ATLASD : MAIL, files);
    this.#sources.readText(path, decodeText(Buffer.from(files[path] ?? '', 'base64')));
  }

  /** Undefined unless the file gives a valid value. */
  given<T>(row: Setting<T>): T | undefined {
    const source = this.#sources.givenTo(row);
    const value = source && row.kind.parse(source.text);
    return value instanceof InvalidValue ? undefined : value;
  }

  /** Infinity without a cap. Hosts of the previous release accept levels that this one refuses. */
  get levelCap(): number {
    const source = this.#sources.givenTo(atlasSettings.maxFeatureLevel);
    return Number(source?.text) || Number.POSITIVE_INFINITY;
  }

  /** For a setting whose default does not depend on others. */
  value<T>(row: Setting<T>): T {
    return this.given(row) ?? (row.kind.parse(row.fallback) as T);
  }

  /** For a store node: its data directory, and the Raft directory if that is elsewhere. */
  get dataDirectories(): string[] {
    const data = dataDirectoryOf(this);
    const raft = resolve(SERVICE_HOME, this.given(atlasSettings.raftDataDir) ?? data);
    return `${raft}/`.startsWith(`${data}/`) ? [data] : [data, raft];
  }

  /** The value as CONFIG GET shows it. */
  configText(row: Setting): string {
    return row.kind.formatRedis(this.value(row));
  }

  /** For a mail node: true if `store.url` differs in more than its login. */
  hasOtherStoreAddress(before: NodeSettings): boolean {
    const addressIn = (settings: NodeSettings): object => ({
      ...settings.value(mailSettings.storeUrl),
      username: '',
      password: '',
    });
    return !isDeepStrictEqual(addressIn(this), addressIn(before));
  }

  /** Predicts which changes need a restart. In a real run, the reloaded daemon decides. */
  restartsSince(before: NodeSettings): string[] {
    return RESTART_SETTINGS[this.#service]
      .filter(
        (row) => row.secret !== true && !isDeepStrictEqual(this.value(row), before.value(row)),
      )
      .map(({ path }) => path);
  }
}

export function dataDirectoryOf(settings: NodeSettings): string {
  return resolve(SERVICE_HOME, settings.value(atlasSettings.dataDir));
}
