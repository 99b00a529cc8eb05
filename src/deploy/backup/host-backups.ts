// Presents the backup directories of all store hosts as one read-only location. Without shared
// storage, each backup is on the host that took it.

import { OperationalError, reasonOf } from '../../base/errors.js';
import type { FileToRead } from '../../platform/files/disk.js';
import { isMarker } from '../../store/backup/names.js';
import type { BackupTarget, StoredFile } from '../../store/backup/target.js';
import type { NodeFolder } from '../files/node-folder.js';
import { HostLink } from '../hosts/host-link.js';

const READ_BYTES_MAX = 4 * 2 ** 20;

/** One host's view of a backup. */
interface HostFolder {
  readonly link: HostLink;
  readonly path: string;
  readonly files: readonly StoredFile[];
}

export class HostBackups implements BackupTarget {
  readonly title: string;
  /** Why hosts could not be read. Their backups are missing here. */
  readonly unreachable: string[] = [];
  readonly #links: HostLink[] = [];
  /** The hosts whose whole backup directory was read. */
  readonly #hosts: { id: string; link: HostLink; directory: string }[] = [];
  readonly #folders = new Map<string, HostFolder>();
  /** Errors by folder. Another host may still be able to read it. */
  readonly #errors = new Map<string, string>();

  constructor(title: string) {
    this.title = title;
  }

  /** If `only` names a backup, the location is that backup itself. */
  async addHost({ id, login, backupDirectory }: NodeFolder, only: string): Promise<void> {
    try {
      const link = await HostLink.open(login);
      this.#links.push(link);
      await link.call('becomeServiceUser');
      for (const name of await link.call('backupFolders', backupDirectory)) {
        if (only === '' || name === only)
          await this.#addFolder(only ? '' : name, link, `${backupDirectory}/${name}`);
      }
      if (only === '') this.#hosts.push({ id, link, directory: backupDirectory });
    } catch (error) {
      this.unreachable.push(`the backups of ${id} cannot be read: ${reasonOf(error)}`);
    }
  }

  async absence(): Promise<string> {
    return '';
  }

  /** Includes the backups that were taken since addHost(). */
  async folders(): Promise<readonly string[]> {
    for (const { link, directory } of this.#hosts) {
      // If the host was lost meanwhile, files() reports its backups as unreadable.
      for (const name of await link.call('backupFolders', directory).catch(() => [])) {
        if (!this.#folders.has(name)) await this.#addFolder(name, link, `${directory}/${name}`);
      }
    }
    return [...new Set([...this.#folders.keys(), ...this.#errors.keys()])].filter(Boolean);
  }

  async files(folder: string): Promise<readonly StoredFile[]> {
    const found = this.#folders.get(folder);
    const error = this.#errors.get(folder);
    if (found === undefined && error !== undefined) throw placeError(error);
    if (found === undefined) return [];
    const files = await found.link
      .call('backupFiles', found.path)
      .catch((failure: unknown) => Promise.reject(placeError(reasonOf(failure))));
    this.#folders.set(folder, { ...found, files });
    return files;
  }

  async clearTextUpgradeBackups(): Promise<readonly string[]> {
    const found = this.#hosts.map(async ({ id, link, directory }) =>
      (await link.call('clearTextUpgradeBackups', directory)).map((path) => `${id}: ${path}`),
    );
    return (await Promise.all(found)).flat();
  }

  async open(name: string): Promise<FileToRead> {
    const [file, folder = ''] = name.split('/').reverse();
    const found = this.#folders.get(folder);
    const size = found?.files.find((each) => each.name === file)?.bytes;
    if (found === undefined || size === undefined) throw placeError(`${name} does not exist`);
    const read = async (position: number, room: Buffer): Promise<number> => {
      const wanted = Math.min(room.length, size - position);
      let done = 0;
      while (done < wanted) {
        const length = Math.min(wanted - done, READ_BYTES_MAX);
        const chunk = await found.link
          .call('read', `${found.path}/${file}`, position + done, length)
          .catch((error: unknown) => Promise.reject(placeError(reasonOf(error))));
        if (chunk === '') break;
        done += room.write(chunk, done, 'base64');
      }
      return done;
    };
    return { size, read, close: async () => {} };
  }

  write(): Promise<void> {
    return Promise.reject(placeError(`${this.title} is read-only`));
  }

  remove(): Promise<void> {
    return this.write();
  }

  close(): void {
    for (const link of this.#links) link.close();
  }

  async #addFolder(name: string, link: HostLink, path: string): Promise<void> {
    try {
      const files = await link.call('backupFiles', path);
      // Of two copies of a backup, the one with more log segments is newer.
      if (countWithoutMarkers(files) > countWithoutMarkers(this.#folders.get(name)?.files ?? []))
        this.#folders.set(name, { link, path, files });
    } catch (error) {
      this.#errors.set(name, reasonOf(error));
    }
  }
}

function countWithoutMarkers(files: readonly StoredFile[]): number {
  return files.filter(({ name }) => !isMarker(name)).length;
}

function placeError(message: string): OperationalError {
  return new OperationalError('E_BACKUP_PLACE', message);
}
