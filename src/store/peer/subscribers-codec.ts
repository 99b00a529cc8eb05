// The frame that reports the sender's Pub/Sub subscriber counts: u8 fresh (1: discard earlier
// counts), u32 number of names, then per name {u8 kind, u32 subscribers, u32 length, name}, and a
// CRC.

import { CRC_BYTES, crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export const SUBSCRIPTION_KINDS = ['channels', 'patterns', 'shardChannels'] as const;
export type CountedSubscription = (typeof SUBSCRIPTION_KINDS)[number];
/** `waitedKeys` are hashes of keys with blocked clients. */
const KINDS = [...SUBSCRIPTION_KINDS, 'waitedKeys'] as const;
export type CountKind = (typeof KINDS)[number];

export interface SubscriberCount {
  readonly kind: CountKind;
  /** The channel or pattern, as a latin1 byte string. */
  readonly name: string;
  /** 0 after the last subscriber has left. */
  readonly count: number;
}

export interface SubscriberUpdate {
  readonly fresh: boolean;
  readonly counts: readonly SubscriberCount[];
}

const HEAD_BYTES = 5;
const ROW_HEADER_BYTES = 9;

export function encodeSubscribers({ fresh, counts }: SubscriberUpdate): Buffer {
  const bytes = counts.reduce((sum, { name }) => sum + ROW_HEADER_BYTES + name.length, HEAD_BYTES);
  return crcFrame(FrameKind.subscribers, bytes, (writer) => {
    writer.u8(fresh ? 1 : 0);
    writer.u32(counts.length);
    for (const { kind, name, count } of counts) {
      writer.u8(KINDS.indexOf(kind));
      writer.u32(count);
      writer.u32(name.length);
      writer.latin1(name);
    }
  });
}

/** Decodes a frame body, or returns an error message. */
export function decodeSubscribers(body: Buffer): SubscriberUpdate | string {
  const reader = openCrcFrame(
    'subscriber counts',
    body,
    Math.max(HEAD_BYTES, body.length - CRC_BYTES),
  );
  if (typeof reader === 'string') return reader;
  const fresh = reader.u8();
  const names = reader.u32();
  if (names * ROW_HEADER_BYTES > reader.left) return `subscriber counts claim ${names} names`;
  const counts: SubscriberCount[] = [];
  for (let i = 0; i < names; i++) {
    const kind = KINDS[reader.u8()];
    const count = reader.u32();
    const name = reader.bytes(reader.u32()).latin1Slice();
    if (kind === undefined) return 'subscriber counts of an unknown kind';
    counts.push({ kind, name, count });
  }
  if (!reader.ok || reader.left > 0 || fresh > 1) return 'malformed subscriber counts';
  return { fresh: fresh === 1, counts };
}
