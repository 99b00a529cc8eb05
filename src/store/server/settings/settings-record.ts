// The file in which a member remembers the cluster settings of its configuration, so that it can
// tell an edit from a CONFIG SET. It holds only the hash of the password, as the log does.

import { parseJson } from '../../../base/text/json.js';
import { isCount } from '../../../base/text/numbers.js';
import type { Logger } from '../../../observe/logger.js';
import type { Disk } from '../../../platform/files/disk.js';

export interface ConfiguredValues {
  /** The ID of the cluster. A record of another cluster does not count. */
  readonly cluster: string;
  /** The revision of the cluster's setting history when this member began its record. */
  readonly since: number;
  /** The configured settings, by CONFIG name. */
  readonly values: Readonly<Record<string, string>>;
  /** Empty if no password is configured. */
  readonly passwordHash: string;
}

export class SettingsRecordFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #logger: Logger;
  #savedText = '';

  constructor(disk: Disk, directory: string, logger: Logger) {
    this.#disk = disk;
    this.#path = `${directory}/configured-settings`;
    this.#logger = logger;
  }

  /** Null if the file is missing or damaged. */
  async load(): Promise<ConfiguredValues | null> {
    if (!(await this.#disk.exists(this.#path))) return null;
    const bytes = await this.#disk.readFile(this.#path).catch(() => '');
    this.#savedText = bytes.toString();
    const record = parseJson(this.#savedText);
    if (isRecord(record)) return record;
    this.#logger.warn('Record of configured settings is unreadable; ignoring it', {
      path: this.#path,
    });
    return null;
  }

  /** Never rejects. After a failure the next start proposes the edits again, as repeats. */
  async save(record: ConfiguredValues): Promise<void> {
    const text = JSON.stringify(record);
    if (text === this.#savedText) return;
    try {
      await this.#disk.replaceFile(this.#path, Buffer.from(text), 0o600);
      this.#savedText = text;
    } catch (error) {
      this.#logger.warn('Record of configured settings not saved', { error });
    }
  }
}

function isRecord(value: unknown): value is ConfiguredValues {
  const { cluster, since, values, passwordHash } = (value ?? {}) as Record<string, unknown>;
  if (typeof values !== 'object' || values === null || !isCount(since)) return false;
  const texts = [cluster, passwordHash, ...Object.values(values)];
  return texts.every((text) => typeof text === 'string');
}
