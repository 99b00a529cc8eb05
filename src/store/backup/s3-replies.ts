// Parses successful S3 replies. A proxy or a misconfigured endpoint can answer anything with status
// 200, so each function throws unless the reply is what its request calls for.

import type { HttpReply } from '../../platform/http/http-client.js';
import { parseIsoTime } from '../../platform/time/iso-time.js';
import type { StoredFile } from './target.js';
import { elementsOf, rootOf, textOf } from './xml.js';

export interface ListingPage {
  /** Each `name` is the full object key. */
  readonly objects: readonly StoredFile[];
  readonly prefixes: readonly string[];
  /** Empty on the last page. */
  readonly token: string;
  /** True if the store has answered with version 1 of the listing, where the token is a marker. */
  readonly isMarker: boolean;
}

export interface OpenUpload {
  readonly key: string;
  readonly uploadId: string;
  /** Unix time in ms. */
  readonly initiated: number;
}

function notS3Error({ status, headers }: HttpReply): Error {
  const type = headers['content-type'] ?? 'no content type';
  return new Error(
    `the reply (${status}, ${type}) is not a valid S3 reply; check the endpoint and any proxy`,
  );
}

function xmlOf(reply: HttpReply): string {
  const xml = reply.body.toString();
  if (rootOf(xml) === '') throw notS3Error(reply);
  return xml;
}

export function expectNoBody(reply: HttpReply): void {
  if (reply.body.toString().trim() !== '') throw notS3Error(reply);
}

export function expectCompleted(reply: HttpReply): void {
  if (!rootOf(reply.body.toString()).startsWith('CompleteMultipartUpload')) throw notS3Error(reply);
}

export function etagOf(reply: HttpReply): string {
  expectNoBody(reply);
  const etag = reply.headers.etag;
  if (etag === undefined) throw notS3Error(reply);
  return etag;
}

export function uploadIdOf(reply: HttpReply): string {
  const uploadId = textOf(xmlOf(reply), 'UploadId');
  if (uploadId === '') throw notS3Error(reply);
  return uploadId;
}

export function sizeOf(reply: HttpReply): number {
  const length = reply.headers['content-length'];
  if (length === undefined || reply.headers['content-type']?.startsWith('text/html'))
    throw notS3Error(reply);
  return Number(length);
}

/** The bytes [from, to) of an object, or all its `size` bytes from a store without range support. */
export function rangeOf({ body }: HttpReply, from: number, to: number, size: number): Buffer {
  if (body.length === to - from || body.length === size) return body;
  throw new Error(`the reply has ${body.length} bytes instead of ${to - from}`);
}

export function listingPageOf(reply: HttpReply): ListingPage {
  const xml = reply.body.toString();
  if (!rootOf(xml).startsWith('List')) throw notS3Error(reply);
  const truncated = textOf(xml, 'IsTruncated');
  const continuation = textOf(xml, 'NextContinuationToken');
  const isMarker = truncated === 'true' && continuation === '';
  const next = isMarker ? textOf(xml, 'NextMarker') : continuation;
  const token = truncated === 'false' ? '' : next;
  if (truncated === 'true' && token === '') {
    throw new Error('the listing is truncated but has no continuation token');
  }
  const objects = elementsOf(xml, 'Contents').map((object) => ({
    name: textOf(object, 'Key'),
    bytes: Number(textOf(object, 'Size')),
  }));
  const prefixes = elementsOf(xml, 'CommonPrefixes').map((common) => textOf(common, 'Prefix'));
  return { objects, prefixes, token, isMarker };
}

export function openUploadsOf(reply: HttpReply): readonly OpenUpload[] {
  return elementsOf(xmlOf(reply), 'Upload').map((upload) => ({
    key: textOf(upload, 'Key'),
    uploadId: textOf(upload, 'UploadId'),
    initiated: parseIsoTime(textOf(upload, 'Initiated')),
  }));
}
