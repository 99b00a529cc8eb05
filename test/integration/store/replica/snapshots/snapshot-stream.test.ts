// A snapshot is transferred over connections that break anywhere, and no byte is sent twice. Chunks
// that are damaged, out of order, of another snapshot or of an older term are refused.

import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { type AcceptedLink, Acceptor } from '../../../../../src/store/peer/acceptor.js';
import { BODY_OFFSET, FrameKind } from '../../../../../src/store/peer/frame.js';
import type { Hello, MemberIdentity } from '../../../../../src/store/peer/handshake.js';
import {
  decodeChunk,
  decodeSnapshotAck,
  encodeBegin,
  encodeChunk,
  encodeEnd,
  type SnapshotBegin,
} from '../../../../../src/store/peer/snapshot-codec.js';
import {
  type ReceivedSnapshot,
  SnapshotReceiver,
} from '../../../../../src/store/replica/snapshots/snapshot-receiver.js';
import { sendSnapshot } from '../../../../../src/store/replica/snapshots/snapshot-sender.js';
import { SnapshotSink } from '../../../../../src/store/storage/snapshot-sink.js';
import { newPeerNet } from '../../../../harness/member-client.js';
import { eventually } from '../../../../harness/waiting.js';
import { voters } from '../../../../unit/store/raft/group.js';

const net = newPeerNet();
let directory = '';
let closeAll: (() => Promise<void>)[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'helios-stream-'));
  closeAll = [];
});
afterEach(async () => {
  for (const close of closeAll) await close();
  rmSync(directory, { recursive: true, force: true });
});

function identity(nodeId: string): MemberIdentity {
  const empty = { clusterId: '', respAddress: '', raftAddress: '', members: '' };
  return { ...empty, nodeId, uuid: `uuid-${nodeId}`, standing: 'admitted', level: 1 };
}

const META = { index: 7, term: 2, membership: voters('a', 'b') };

interface ReceiverFixture {
  readonly receiver: SnapshotReceiver;
  readonly received: ReceivedSnapshot[];
  readonly failures: string[];
  sinks: number;
}

function createReceiver(outcome: () => Promise<string> = async () => ''): ReceiverFixture {
  const state = { received: [] as ReceivedSnapshot[], failures: [] as string[], sinks: 0 };
  const receiver = new SnapshotReceiver({
    clock: systemClock,
    term: () => 3,
    hasRoomFor: () => true,
    createSink: async () => new SnapshotSink(systemDisk, join(directory, `temp-${++state.sinks}`)),
    onReceived: (snapshot) => {
      state.received.push(snapshot);
      return outcome();
    },
    onFailed: (_, reason) => state.failures.push(reason),
    onRefused: (_, reason) => state.failures.push(reason),
  });
  closeAll.push(() => receiver.close());
  return Object.assign(state, { receiver });
}

/** A listener that drops each connection after the given number of chunk bytes (0: never). */
async function startListener(to: ReceiverFixture, cutAfter: readonly number[]) {
  const cuts = [...cutAfter];
  const stats = { port: 0, chunkBytes: 0, connections: 0 };
  const left = new Map<AcceptedLink, number>();
  const acceptor = new Acceptor(() => identity('b'), net, systemClock, {
    checkHello: () => null,
    onOpen: (link) => {
      stats.connections++;
      left.set(link, cuts.shift() || Number.POSITIVE_INFINITY);
    },
    onFrame: (link, kind, body) => {
      if (kind === FrameKind.snapshotChunk) {
        const chunk = decodeChunk(body);
        if (typeof chunk === 'string') throw new Error(chunk);
        left.set(link, left.get(link)! - chunk.bytes.length);
        if (left.get(link)! < 0) {
          link.close();
          return;
        }
        stats.chunkBytes += chunk.bytes.length;
      }
      to.receiver.onFrame(link, kind, body);
    },
    onClose: (link) => to.receiver.onClose(link),
    onLiveness: () => false,
    onFault: () => {},
  });
  stats.port = await acceptor.listen({ host: '127.0.0.1', port: 0 });
  closeAll.unshift(() => acceptor.close());
  return stats;
}

function send(port: number, path: string, bytes: number, term = 3): Promise<string> {
  return sendSnapshot({
    to: { id: 'b', host: '127.0.0.1', port },
    self: () => identity('a'),
    begin: { term, meta: META, bytes },
    path,
    disk: systemDisk,
    net,
    check: () => null,
    clock: systemClock,
    chunkBytes: 2 ** 18,
    wanted: () => true,
  });
}

const MEGABYTE = 2 ** 20;

function createSourceFile(megabytes: number): { path: string; bytes: number; sum: string } {
  const block = createHash('sha512').update('x').digest();
  const content = Buffer.alloc(megabytes * MEGABYTE + 13);
  for (let at = 0; at < content.length; at++) content[at] = block[at % 61]! ^ (at >> 12);
  const path = join(directory, 'source.rdb');
  writeFileSync(path, content);
  return { path, bytes: content.length, sum: createHash('sha1').update(content).digest('hex') };
}

describe('a stream', () => {
  it('resumes from its offset after each disconnect', async () => {
    const source = createSourceFile(24);
    const to = createReceiver();
    const cuts = [3 * MEGABYTE, 0.3 * MEGABYTE, 7 * MEGABYTE, 1, 6 * MEGABYTE, 0];
    const stats = await startListener(to, cuts);
    expect(await send(stats.port, source.path, source.bytes)).toBe('');
    expect(to.received).toHaveLength(1);
    const [{ sink, begin, from }] = to.received as [ReceivedSnapshot];
    expect([from, begin.meta, begin.bytes]).toEqual(['a', META, source.bytes]);
    const got = readFileSync(sink.path);
    expect(createHash('sha1').update(got).digest('hex')).toBe(source.sum);
    expect(stats.chunkBytes).toBe(source.bytes);
    expect(stats.connections).toBe(cuts.length);
    expect(to.sinks).toBe(1);
  });

  it('that disconnects during loading gets the result on the next connection', async () => {
    const source = createSourceFile(1);
    let finish: (reason: string) => void = () => {};
    const loaded = new Promise<string>((resolve) => {
      finish = resolve;
    });
    const links: AcceptedLink[] = [];
    const to = createReceiver(() => {
      links[0]!.close();
      return loaded;
    });
    const acceptor = new Acceptor(() => identity('b'), net, systemClock, {
      checkHello: () => null,
      onOpen: (link) => links.push(link),
      onFrame: (link, kind, body) => {
        to.receiver.onFrame(link, kind, body);
        // Loading ends once the sender has resumed the stream on its second connection.
        if (link === links[1] && kind === FrameKind.snapshotEnd) finish('it cannot be used');
      },
      onClose: (link) => to.receiver.onClose(link),
      onLiveness: () => false,
      onFault: () => {},
    });
    const port = await acceptor.listen({ host: '127.0.0.1', port: 0 });
    closeAll.unshift(() => acceptor.close());
    expect(await send(port, source.path, source.bytes)).toBe('it cannot be used');
    expect(to.received).toHaveLength(1);
    expect(links).toHaveLength(2);
  });

  it('that breaks when the node stops leaves nothing behind', async () => {
    const to = createReceiver();
    const link = new RecordingLink('a');
    await feed(to, link, encodeBegin(BEGIN), encodeChunk(0, TEN_BYTES));
    to.receiver.onClose(link);
    await to.receiver.close();
    expect(tempFiles()).toEqual([]);
  });

  it('of an older term is refused', async () => {
    const source = createSourceFile(1);
    const to = createReceiver();
    const stats = await startListener(to, []);
    expect(await send(stats.port, source.path, source.bytes, 2)).toMatch(
      /term 2, this node is in 3/,
    );
    expect(to.sinks).toBe(0);
  });
});

/** A link without a connection, which keeps the frames sent to it. */
class RecordingLink implements AcceptedLink {
  readonly hello: Hello;
  readonly sent: Buffer[] = [];
  closed = false;
  #heard: () => void = () => {};

  constructor(nodeId: string) {
    const proven = { key: '', vouchedBy: [], trusted: false };
    this.hello = { ...identity(nodeId), ...proven, kind: 'bulk', to: 'b' };
  }

  send(frame: Uint8Array): void {
    this.sent.push(Buffer.from(frame));
    this.#heard();
  }

  pause(): void {}
  resume(): void {}

  close(): void {
    this.closed = true;
  }

  /** Resolves when `count` frames were sent. */
  async answers(count: number): Promise<void> {
    while (this.sent.length < count) {
      await new Promise<void>((resolve) => {
        this.#heard = resolve;
      });
    }
  }
}

const BEGIN: SnapshotBegin = { term: 3, meta: META, bytes: 30, checksum: '00112233445566ff' };

/** Sends frames and waits for the answer to each. */
async function feed(
  to: ReceiverFixture,
  by: RecordingLink,
  ...frames: (Buffer | Buffer[])[]
): Promise<void> {
  for (const frame of frames.map((each) => (Array.isArray(each) ? Buffer.concat(each) : each))) {
    const before = by.sent.length;
    to.receiver.onFrame(by, frame[4]!, frame.subarray(BODY_OFFSET));
    await by.answers(before + 1);
  }
}

function tempFiles(): string[] {
  return readdirSync(directory).filter((name) => name.startsWith('temp-'));
}

const TEN_BYTES = Buffer.alloc(10, 'x');

describe('a receiver refuses', () => {
  const damaged = Buffer.concat(encodeChunk(0, TEN_BYTES));
  damaged[damaged.length - 1] = damaged[damaged.length - 1]! ^ 1;
  const bad: [what: string, frames: (Buffer | Buffer[])[], told: RegExp][] = [
    ['a chunk before the beginning', [encodeChunk(0, TEN_BYTES)], /without a header/],
    [
      'a chunk that leaves a gap',
      [encodeBegin(BEGIN), encodeChunk(10, TEN_BYTES)],
      /at 10, expected 0/,
    ],
    [
      'a chunk that comes twice',
      [encodeBegin(BEGIN), encodeChunk(0, TEN_BYTES), encodeChunk(0, TEN_BYTES)],
      /at 0, expected 10/,
    ],
    ['a chunk that is damaged', [encodeBegin(BEGIN), damaged], /damaged snapshot chunk at 0/],
    [
      'more than was announced',
      [encodeBegin(BEGIN), encodeChunk(0, Buffer.alloc(31))],
      /expected 0/,
    ],
    ['an early end', [encodeBegin(BEGIN), encodeEnd()], /ended at 0 of 30/],
    ['a header without a checksum', [encodeBegin({ ...BEGIN, checksum: 'x' })], /checksum/],
  ];
  it.each(bad)('%s', async (_, frames, refusal) => {
    const to = createReceiver();
    const by = new RecordingLink('a');
    await feed(to, by, ...frames);
    expect(to.failures.join()).toMatch(refusal);
    expect(by.closed).toBe(true);
    const last = by.sent.at(-1)!;
    expect(last[4]).toBe(FrameKind.snapshotEnd);
    expect(decodeSnapshotAck(last.subarray(BODY_OFFSET))).toMatch(refusal);
    expect(to.received).toEqual([]);
    await eventually('nothing is left', () => tempFiles().length === 0);
  });

  it("a second sender's stream during a transfer, unless its term is newer", async () => {
    const to = createReceiver();
    const first = new RecordingLink('a');
    await feed(to, first, encodeBegin(BEGIN), encodeChunk(0, TEN_BYTES));
    const rival = new RecordingLink('c');
    await feed(to, rival, encodeBegin(BEGIN));
    const refusal = decodeSnapshotAck(rival.sent.at(-1)!.subarray(BODY_OFFSET));
    expect([refusal, rival.closed]).toEqual(['a snapshot of a is on its way', true]);
    await feed(to, first, encodeChunk(10, TEN_BYTES));
    expect(first.sent.at(-1)!.readDoubleLE(BODY_OFFSET)).toBe(20);
    const leader = new RecordingLink('c');
    await feed(to, leader, encodeBegin({ ...BEGIN, term: 4 }));
    expect(leader.sent.at(-1)!.readDoubleLE(BODY_OFFSET)).toBe(0);
    expect(first.closed).toBe(true);
  });

  it('to resume with a different snapshot or sender', async () => {
    const others: [string, SnapshotBegin][] = [
      ['a', { ...BEGIN, checksum: 'ffffffffffffffff' }],
      ['a', { ...BEGIN, bytes: 31 }],
      ['a', { ...BEGIN, meta: { ...META, index: 8 } }],
      ['a', { ...BEGIN, meta: { ...META, term: 3 } }],
      ['c', BEGIN],
    ];
    const to = createReceiver();
    for (const [from, begin] of others) {
      const first = new RecordingLink('a');
      await feed(to, first, encodeBegin(BEGIN), encodeChunk(0, TEN_BYTES));
      to.receiver.onClose(first);
      const second = new RecordingLink(from);
      await feed(to, second, encodeBegin(begin));
      expect(second.sent.at(-1)!.readDoubleLE(BODY_OFFSET), JSON.stringify(begin)).toBe(0);
      await feed(to, second, encodeEnd());
      await eventually('nothing is left', () => tempFiles().length === 0);
    }
    const first = new RecordingLink('a');
    await feed(to, first, encodeBegin(BEGIN), encodeChunk(0, TEN_BYTES));
    to.receiver.onClose(first);
    const again = new RecordingLink('a');
    await feed(to, again, encodeBegin({ ...BEGIN, term: 9 }));
    expect(again.sent.at(-1)!.readDoubleLE(BODY_OFFSET)).toBe(10);
    expect(tempFiles()).toHaveLength(1);
  });
});
