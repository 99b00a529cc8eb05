// Digests a large value without building it, so that verifying a snapshot needs little memory.

import type { ByteSpan } from '../../../base/text/latin1.js';
import { newSpan } from '../../keyspace/cell.js';
import type { Digest } from '../../keyspace/digest.js';
import { checkListpack, Listpack } from '../../keyspace/listpack.js';
import { LIST_CONTAINER, TYPE } from './format.js';
import { type RdbInput, type ResumableRead, repeat } from './input.js';
import { readValidBlob } from './packed-input.js';

const elementSpan = newSpan();
const valueSpan = newSpan();

/** The metadata that precedes a value in a Helios snapshot. */
export interface KeyHead {
  readonly db: number;
  readonly key: ByteSpan;
  readonly expireAt: number;
  /** The ENCODING_HINT before the key, or empty. */
  readonly hint: string;
}

/** Adds a key to the digest. Returns false, without reading, if the value must be built. */
export function* checkValue(
  input: RdbInput,
  type: number,
  { db, key, expireAt, hint }: KeyHead,
  digest: Digest,
): ResumableRead<boolean> {
  if (type === TYPE.set) {
    const members = digest.addElements(db, key, 'set', expireAt);
    yield* repeat(input, input.count(1), () => {
      input.span(elementSpan);
      members.add(elementSpan);
    });
    members.end();
  } else if (type === TYPE.hash) {
    const fields = digest.addElements(db, key, 'hash', expireAt);
    yield* repeat(input, input.count(2), () => {
      input.span(elementSpan);
      input.span(valueSpan);
      fields.add(elementSpan, valueSpan);
    });
    fields.end();
  } else if (type === TYPE.zset2) {
    const members = digest.addElements(db, key, 'zset', expireAt);
    yield* repeat(input, input.count(9), () => {
      input.span(elementSpan);
      members.add(elementSpan, input.double());
    });
    members.end();
  } else if (type === TYPE.listQuicklist2 && hint !== '') {
    yield* checkList(input, digest, { db, key, expireAt, hint });
  } else {
    return false;
  }
  return true;
}

function* checkList(
  input: RdbInput,
  digest: Digest,
  { db, key, expireAt, hint }: KeyHead,
): ResumableRead<void> {
  const length = Number(hint);
  const elements = digest.addElements(db, key, 'list', expireAt, length);
  let seen = 0;
  yield* repeat(input, input.count(1), () => {
    if (input.length() === LIST_CONTAINER.plain) {
      input.span(elementSpan);
      elements.push(elementSpan);
      seen++;
      return;
    }
    const { bytes, start, end } = readValidBlob(input, checkListpack);
    const pack = new Listpack(bytes, start, end - start);
    for (let at = pack.first; at < pack.end; at = pack.next(at), seen++) {
      pack.span(at, elementSpan);
      elements.push(elementSpan);
    }
  });
  if (seen !== length) throw input.fail(`a list has ${seen} elements, but should have ${hint}`);
  elements.end();
}
