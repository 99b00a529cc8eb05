// Backups in an object store with the S3 API, which Google Cloud Storage has too.

import { createHash } from 'node:crypto';
import type { BucketLocation } from '../../base/addresses/backup-location.js';
import type { Disk, FileToRead } from '../../platform/files/disk.js';
import { type Clock, systemClock } from '../../platform/time/clock.js';
import { bucketError, type Variables } from './aws-http.js';
import { DESCRIPTION, isBackupName } from './names.js';
import { mapOverlapped, REQUESTS_MAX } from './overlap.js';
import { accessTo } from './providers.js';
import { RangedFile } from './ranged-file.js';
import { S3Client } from './s3-client.js';
import {
  etagOf,
  expectCompleted,
  expectNoBody,
  listingPageOf,
  openUploadsOf,
  rangeOf,
  sizeOf,
  uploadIdOf,
} from './s3-replies.js';
import { type BackupTarget, pathIn, type StoredFile, truncatedError } from './target.js';
import { findClearTextUpgradeBackups } from './upgrade-backups.js';

export type { Variables };

/** Minimum part size. Larger files use a multipart upload, which S3 limits to 10,000 parts. */
const PART_BYTES_MIN = 8 * 2 ** 20;
const PARTS_MAX = 10_000;
/** Delete markers can produce empty pages. This limit stops an endless listing. */
const EMPTY_PAGES_MAX = 1_000;

/** The body of a PUT with its checksum, which the store verifies and Object Lock requires. */
interface UploadPayload {
  readonly body: Buffer;
  readonly headers: { readonly 'content-md5': string };
}

/** Rejects with E_BACKUP_PLACE if the configuration is incomplete. */
export async function openBucket(
  location: BucketLocation,
  disk: Disk,
  env: Variables,
  clock: Clock = systemClock,
): Promise<BackupTarget> {
  const { bucket, prefix, title } = location;
  const access = await accessTo(location, env, disk, clock);
  return new Bucket(title, prefix, new S3Client({ ...access, bucket, title, clock }));
}

class Bucket implements BackupTarget {
  readonly title: string;
  /** The key prefix: empty, or ending in a slash. */
  readonly #prefix: string;
  readonly #client: S3Client;

  constructor(title: string, prefix: string, client: S3Client) {
    this.title = title;
    this.#prefix = prefix;
    this.#client = client;
  }

  /** Always empty: S3 reports a missing bucket as an error when it is listed. */
  async absence(): Promise<string> {
    return '';
  }

  async folders(): Promise<readonly string[]> {
    const { folders } = await this.#list(this.#prefix);
    return folders.filter(isBackupName);
  }

  async files(folder: string): Promise<readonly StoredFile[]> {
    return (await this.#list(this.#objectKey(pathIn(folder, '')))).files;
  }

  clearTextUpgradeBackups(): Promise<readonly string[]> {
    return findClearTextUpgradeBackups(this.title, async (folder) => {
      const { folders, files } = await this.#list(this.#objectKey(pathIn(folder, '')));
      return [...folders, ...files.map(({ name }) => name)];
    });
  }

  async open(name: string): Promise<FileToRead> {
    const key = this.#objectKey(name);
    const size = await this.#client.send({ method: 'HEAD', key }, sizeOf);
    return new RangedFile(size, (from, to) => this.#downloadRange(key, from, to, size));
  }

  async write(name: string, bytes: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const key = this.#objectKey(name);
    if (bytes > PART_BYTES_MIN) return this.#uploadInParts(key, bytes, chunks);
    for await (const payload of splitIntoParts(chunks, bytes, bytes)) {
      await this.#client.send({ method: 'PUT', key, ...payload }, expectNoBody);
    }
  }

  async remove(folder: string, files: readonly StoredFile[]): Promise<void> {
    const removeFile = ({ name }: StoredFile): Promise<void> =>
      this.removeFile(pathIn(folder, name));
    const description = files.find(({ name }) => name === DESCRIPTION);
    if (description !== undefined) await removeFile(description);
    const rest = files.filter((file) => file !== description);
    await mapOverlapped(rest, REQUESTS_MAX, removeFile);
  }

  removeFile(name: string): Promise<void> {
    return this.#client.send({ method: 'DELETE', key: this.#objectKey(name) }, expectNoBody);
  }

  /** Handles one page of up to 1,000 uploads; the next call continues with those that remain. */
  async abortUploads(before: number): Promise<void> {
    const query = { uploads: '', prefix: this.#prefix };
    const uploads = await this.#client.send({ method: 'GET', key: '', query }, openUploadsOf);
    for (const { key, uploadId, initiated } of uploads) {
      const [folder = ''] = key.slice(this.#prefix.length).split('/');
      if (initiated < before && isBackupName(folder)) await this.#abortUpload(key, uploadId);
    }
  }

  #objectKey(name: string): string {
    return this.#prefix + name;
  }

  async #uploadInParts(
    key: string,
    bytes: number,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const client = this.#client;
    const partBytes = Math.max(PART_BYTES_MIN, Math.ceil(bytes / PARTS_MAX));
    const uploadId = await client.send({ method: 'POST', key, query: { uploads: '' } }, uploadIdOf);
    try {
      const parts: string[] = [];
      for await (const payload of splitIntoParts(chunks, bytes, partBytes)) {
        const query = { partNumber: String(parts.length + 1), uploadId };
        const etag = await client.send({ method: 'PUT', key, query, ...payload }, etagOf);
        parts.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${etag}</ETag></Part>`);
      }
      await this.#completeUpload(key, uploadId, parts, bytes);
    } catch (error) {
      await this.#abortUpload(key, uploadId).catch(() => {});
      throw error;
    }
  }

  async #completeUpload(
    key: string,
    uploadId: string,
    parts: readonly string[],
    bytes: number,
  ): Promise<void> {
    const body = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`;
    try {
      await this.#client.send({ method: 'POST', key, query: { uploadId }, body }, expectCompleted);
    } catch (error) {
      // If only the reply was lost, the retry fails with NoSuchUpload although the object exists.
      // A key is never reused for other content, so the size identifies the object.
      const stored = await this.#client.send({ method: 'HEAD', key }, sizeOf).catch(() => null);
      if (stored !== bytes) throw error;
    }
  }

  #abortUpload(key: string, uploadId: string): Promise<void> {
    return this.#client.send({ method: 'DELETE', key, query: { uploadId } }, expectNoBody);
  }

  #downloadRange(key: string, from: number, to: number, objectBytes: number): Promise<Buffer> {
    const headers = { range: `bytes=${from}-${to - 1}` };
    return this.#client.send({ method: 'GET', key, headers, objectBytes }, (reply) =>
      rangeOf(reply, from, to, objectBytes),
    );
  }

  async #list(prefix: string): Promise<{ files: StoredFile[]; folders: string[] }> {
    const files = new Map<string, StoredFile>();
    const folders = new Set<string>();
    const tokens = new Set<string>();
    let query: Record<string, string> = { 'list-type': '2', prefix, delimiter: '/' };
    for (;;) {
      const page = await this.#client.send({ method: 'GET', key: '', query }, listingPageOf);
      for (const object of page.objects) {
        const name = object.name.slice(prefix.length);
        if (name !== '') files.set(name, { name, bytes: object.bytes });
      }
      for (const folder of page.prefixes) folders.add(folder.slice(prefix.length, -1));
      if (page.token === '') return { files: [...files.values()], folders: [...folders] };
      if (tokens.has(page.token) || tokens.size > files.size + folders.size + EMPTY_PAGES_MAX) {
        throw bucketError(
          `the listing of ${this.title} does not end: its continuation token makes no progress`,
        );
      }
      tokens.add(page.token);
      query = page.isMarker
        ? { prefix, delimiter: '/', marker: page.token }
        : { ...query, 'continuation-token': page.token };
    }
  }
}

/**
 * Regroups `bytes` of data into parts; the last part may be shorter. Each chunk is hashed as it
 * arrives, because hashing a whole part would block the event loop.
 */
async function* splitIntoParts(
  chunks: AsyncIterable<Uint8Array>,
  bytes: number,
  partBytes: number,
): AsyncGenerator<UploadPayload> {
  const part = Buffer.allocUnsafeSlow(partBytes);
  let md5 = createHash('md5');
  let length = 0;
  let total = 0;
  const payload = (): UploadPayload => ({
    body: part.subarray(0, length),
    headers: { 'content-md5': md5.digest('base64') },
  });
  for await (const chunk of chunks) {
    total += chunk.length;
    if (total > bytes) break;
    for (let at = 0; at < chunk.length;) {
      if (length === partBytes) {
        yield payload();
        md5 = createHash('md5');
        length = 0;
      }
      const taken = chunk.subarray(at, at + partBytes - length);
      part.set(taken, length);
      md5.update(taken);
      at += taken.length;
      length += taken.length;
    }
  }
  if (total !== bytes) throw truncatedError(total, bytes);
  yield payload();
}
