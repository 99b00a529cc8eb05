// No input on the Raft port harms a member: neither invalid frames, nor nodes that are not members,
// nor damaged, late or reordered frames of a member. The cluster still accepts writes, and the
// members' data stay equal.

import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { FrameKind, type FrameKindCode, frameHead } from '../../../src/store/peer/frame.js';
import {
  encodeHello,
  encodeJson,
  type Greeting,
  type LinkKind,
} from '../../../src/store/peer/handshake.js';
import { encodeProposal } from '../../../src/store/peer/proposal-codec.js';
import { encodeRaft, type PeerMessage } from '../../../src/store/peer/raft-codec.js';
import { encodeBegin, encodeChunk, encodeEnd } from '../../../src/store/peer/snapshot-codec.js';
import { membershipOf } from '../../../src/store/raft/membership.js';
import { decodeEntry } from '../../../src/store/replica/writes/core-entry.js';
import { encodeRecord } from '../../../src/store/storage/record.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { greetingOf, keyOf, memberClient } from '../../harness/member-client.js';
import { RawClient } from '../../harness/raw-client.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { RandomSource, repeatUntilDeadline } from './fuzzing.js';
import { findDaemonProblem, residentBytes } from './harm.js';

const NEVER = { term: 1, deadline: Number.MAX_SAFE_INTEGER };
const GROWTH_MAX = 150 * 2 ** 20;

let cluster: Cluster;
let target: Daemon;
let residentMax = 0;
const open: RawClient[] = [];
let random: RandomSource;
let checks = 0;

beforeAll(async () => {
  cluster = await Cluster.start(3);
  const leader = await cluster.leader();
  target = cluster.others(leader)[0]!;
  await ask(target.port, 'SET before 1');
  residentMax = residentBytes(target.pid) + GROWTH_MAX;
  random = new RandomSource('fuzz-peer');
});
afterAll(() => cluster?.stop(/Received snapshot is not usable/));

afterEach(async () => {
  for (const client of open.splice(0)) client.destroy();
  for (const daemon of cluster.daemons)
    expect(await findDaemonProblem(daemon, residentMax)).toBeNull();
  const port = target.port;
  await eventually(
    'a write works',
    async () => (await ask(port, `SET check:${checks++} 1`)) === 'OK',
  );
  expect(new Set(await cluster.digests()).size).toBe(1);
});

/** A connection with the key of another member. */
function connect(daemon = target, pem = keyOf(cluster.others(daemon)[0]!)): RawClient {
  const client = memberClient(daemon.raftPort, pem);
  open.push(client);
  return client;
}

/** Returns the member's identity, or a made-up identity for a non-member. */
function identity(nodeId: string): Greeting {
  const member = cluster.daemons.find((node) => node.id === nodeId);
  if (member !== undefined) return identityOf(member);
  return greetingOf({
    nodeId,
    uuid: 'fuzz',
    clusterId: '',
    standing: 'new',
    level: FEATURE_LEVEL,
    respAddress: '127.0.0.1:1',
    raftAddress: '127.0.0.1:2',
    members: '',
  });
}

function identityOf(node: Daemon): Greeting {
  const directory = `${node.dataDir}/appendonlydir`;
  const log = readdirSync(directory).find((name) => name.endsWith('.incr.aof'))!;
  const text = readFileSync(`${directory}/${log}`, 'latin1');
  return greetingOf({
    nodeId: node.id,
    uuid: /owner=(\S+)/.exec(text)![1]!,
    clusterId: /"clusterId":"([^"]+)"/.exec(text)![1]!,
    standing: 'admitted',
    level: FEATURE_LEVEL,
    respAddress: `127.0.0.1:${node.port}`,
    raftAddress: `127.0.0.1:${node.raftPort}`,
    members: '',
  });
}

/** The id of another member. A client that sends a hello with this id is treated as that member. */
function otherMemberId(): string {
  return cluster.others(target)[0]!.id;
}

async function connectAsMember(kind: LinkKind = 'raft'): Promise<RawClient> {
  // The real member reconnects too, which may replace this link before its welcome is sent.
  const client = await eventually('the hello is answered', async () => {
    const attempt = connect();
    await attempt.deliver(encodeHello(identity(otherMemberId()), kind, target.id));
    return (await attempt.receives(/./)) && attempt;
  });
  expect(await client.answer(/"nodeId"/)).toContain(target.id);
  return client;
}

function frame(kind: number, body: Buffer): Buffer {
  return Buffer.concat([frameHead(kind as FrameKindCode, body.length, 0), body]);
}

function lengthOnly(bytes: number): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32LE(bytes, 0);
  return head;
}

describe('a connection without a key', () => {
  it('is closed whatever it sends, even in the middle of the handshake', async () => {
    await repeatUntilDeadline(async () => {
      const client = new RawClient(target.raftPort);
      open.push(client);
      // 0x16: a handshake record of TLS, with a length that may or may not be right.
      const record = Buffer.concat([Buffer.from([0x16, 3, 1, 0]), random.bytes(random.below(300))]);
      await client.deliver(random.below(2) === 0 ? record : random.bytes(1 + random.below(300)));
      client.destroy();
    });
    const plain = new RawClient(target.raftPort);
    open.push(plain);
    await plain.deliver(encodeHello(identity(otherMemberId()), 'raft', target.id));
    expect(await plain.closes()).toBe(true);
    expect(plain.received).not.toContain(target.id);
  });
});

describe('a connection before its greeting', () => {
  it('is closed after random bytes or a huge length', async () => {
    await repeatUntilDeadline(async () => {
      const client = connect();
      await client.deliver(random.bytes(1 + random.below(300)));
      client.destroy();
    });
    const client = connect();
    await client.deliver(lengthOnly(2 ** 31));
    expect(await client.closes()).toBe(true);
    const large = connect();
    await large.deliver(Buffer.concat([lengthOnly(20_000), Buffer.alloc(20_000)]));
    expect(await large.closes()).toBe(true);
  });

  it('is closed if it stays silent, even with 200 such connections', async () => {
    const clients = Array.from({ length: 200 }, () => connect());
    await Promise.all(clients.map((client) => client.deliver(Buffer.from([9]))));
    const ends = await Promise.all(clients.map((client) => client.closes()));
    expect(ends.every(Boolean)).toBe(true);
  });

  it.each([
    ['a stranger', () => encodeHello(identity('node-9'), 'raft', target.id), /same secret/],
    ['the wrong address', () => encodeHello(identity(otherMemberId()), 'raft', 'x'), /not x/],
    [
      'another version',
      () =>
        encodeJson(FrameKind.hello, {
          version: 99,
          kind: 'raft',
          to: target.id,
          ...identity(otherMemberId()),
        }),
      /version 99/,
    ],
    ['no hello', () => frame(FrameKind.raft, Buffer.alloc(9)), /expected a hello/],
    ['JSON of another kind', () => encodeJson(FrameKind.hello, [1, 2]), /has no valid/],
    ['no JSON', () => frame(FrameKind.hello, Buffer.from('{')), /not JSON/],
  ])('is refused with the reason: %s', async (_, hello, reason) => {
    const client = connect();
    await client.deliver(hello());
    expect(await client.answer(reason)).toMatch(reason);
    expect(await client.closes()).toBe(true);
  });

  it('cannot harm the node with a corrupt greeting', async () => {
    const hello = encodeHello(identity(otherMemberId()), 'raft', target.id);
    await repeatUntilDeadline(async () => {
      const client = connect();
      await client.deliver(random.damage(hello).bytes);
      client.destroy();
    });
  });
});

describe('a connection of a member', () => {
  it('survives random frames', async () => {
    await repeatUntilDeadline(async () => {
      const client = await connectAsMember(random.pick(['raft', 'bulk']));
      for (let i = 0; i < 20; i++) {
        await client.deliver(
          frame(random.pick([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 77]), random.bytes(random.below(60))),
        );
      }
      await client.deliver(random.bytes(100));
      client.destroy();
    });
  });

  it('allocates no memory for an announced length before the data arrives', async () => {
    const clients = await Promise.all(Array.from({ length: 30 }, () => connectAsMember()));
    for (const client of clients) {
      await client.deliver(Buffer.concat([lengthOnly(2 ** 30), Buffer.alloc(100_000)]));
    }
    expect(await findDaemonProblem(target, residentMax)).toBeNull();
    const more = await connectAsMember();
    await more.deliver(lengthOnly(2 ** 30 + 1));
    expect(await more.closes()).toBe(true);
  });

  it('survives truncated frames', async () => {
    const encoded = Buffer.concat(encodeRaft(heartbeat(1)));
    for (let at = 0; at < encoded.length; at += 3) {
      const client = await connectAsMember();
      await client.deliver(encoded.subarray(0, at));
      client.destroy();
    }
  });

  it('ignores messages of past terms', async () => {
    const before = await raftInfo(target.port);
    const client = await connectAsMember();
    for (let i = 0; i < 300; i++) await client.deliver(Buffer.concat(encodeRaft(staleMessage())));
    const after = await eventually('the messages are read', () => raftInfo(target.port));
    expect(after.raft_term).toBe(before.raft_term);
    expect(after.raft_leader).toBe(before.raft_leader);
  });

  it('adds no damaged record to the log', async () => {
    const { raft_term, raft_last_log_index } = await raftInfo(target.port);
    const term = Number(raft_term);
    const last = Number(raft_last_log_index);
    const encoded = Buffer.concat(encodeRaft(append(term, last)));
    const from = encoded.indexOf('#');
    await repeatUntilDeadline(async () => {
      const client = await connectAsMember();
      const copy = Buffer.from(encoded);
      const at = from + random.below(copy.length - from);
      copy[at] = copy[at]! ^ (1 << random.below(8));
      await client.deliver(copy);
      expect(await client.closes()).toBe(true);
    });
    expect(await ask(target.port, 'EXISTS damaged')).toBe('0');
  });

  it('executes no proposal with an invalid payload', async () => {
    const leader = await cluster.leader();
    const payloads = [
      '',
      '*',
      '*1\r\n',
      '*0\r\n',
      '$3\r\nSET\r\n',
      '*1\r\n$-1\r\n',
      '*1\r\n$99999999999\r\n',
      '*2\r\n$3\r\nDEL\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n',
      '*1\r\n$4\r\nEXEC\r\n',
      '*1\r\n$5\r\nMULTI\r\n',
      '*2\r\n$6\r\nSELECT\r\n$2\r\n99\r\n*1\r\n$1\r\na\r\n',
    ];
    const client = connect(leader, keyOf(target));
    const hello = encodeHello(identity(target.id), 'raft', leader.id);
    await client.deliver(hello);
    await client.answer(/"nodeId"/);
    for (const text of payloads) {
      const payload = Buffer.from(text, 'latin1');
      const runs = [{ firstSeq: 1, count: 1, watchIndex: 0, user: 0 }];
      // From an earlier incarnation, so that the machine ignores payloads that are valid by chance.
      await client.deliver(
        Buffer.concat(encodeProposal({ expiry: NEVER, incarnation: 0, runs, chunks: [payload] })),
      );
    }
    await repeatUntilDeadline(async () => {
      const valid = Buffer.from('*3\r\n$3\r\nSET\r\n$7\r\ndamaged\r\n$1\r\n1\r\n');
      const payload = random.damage(valid).bytes;
      const runs = [
        { firstSeq: 1 + random.below(9), count: 1 + random.below(3), watchIndex: 0, user: 0 },
      ];
      await client.deliver(
        Buffer.concat(encodeProposal({ expiry: NEVER, incarnation: 0, runs, chunks: [payload] })),
      );
    });
    expect(await findDaemonProblem(leader, residentMax)).toBeNull();
    expect(await ask(leader.port, 'EXISTS damaged')).toBe('0');
  });

  it('installs no snapshot that is incomplete, too long, out of order or not a snapshot', async () => {
    const membership = membershipOf(['node-1'], []);
    const checksum = '0123456789abcdef';
    const begin = (bytes: number) =>
      encodeBegin({ term: 1e6, meta: { index: 1e9, term: 1, membership }, bytes, checksum });
    const chunk = (offset: number, length: number) =>
      Buffer.concat(encodeChunk(offset, random.bytes(length)));
    const streams: Buffer[][] = [
      [chunk(0, 10)],
      [encodeEnd()],
      [begin(100), encodeEnd()],
      [begin(100), chunk(50, 10)],
      [begin(100), chunk(0, 101)],
      [begin(100), chunk(0, 50), chunk(0, 50)],
      [begin(10), chunk(0, 10), encodeEnd()],
      [begin(200_000), chunk(0, 200_000), encodeEnd()],
      [begin(2 ** 50), chunk(0, 100_000), begin(5), chunk(0, 5)],
      [frame(FrameKind.snapshotBegin, Buffer.from('{"meta":{}}'))],
    ];
    for (const stream of streams) {
      const client = await connectAsMember('bulk');
      for (const part of stream) await client.deliver(part);
      await client.receives(/"reason"/, 100);
      client.destroy();
    }
    await repeatUntilDeadline(async () => {
      // The second stream replaces the first, and both end while large chunks are being written.
      const clients = await Promise.all([connectAsMember('bulk'), connectAsMember('bulk')]);
      for (const client of clients)
        await client.deliver(Buffer.concat([begin(2e6), chunk(0, 9e5)]));
      for (const client of clients) client.destroy();
    });
    expect(await ask(target.port, 'GET before')).toBe('1');
  });
});

describe('refused peer input', () => {
  const hello = (change: object): Buffer =>
    encodeHello({ ...identity(otherMemberId()), ...change }, 'raft', target.id);
  const flipped = (frame: Buffer): Buffer => {
    const copy = Buffer.from(frame);
    copy[12] = copy[12]! ^ 1;
    return copy;
  };
  const wrongWrites = { incarnation: 0, runs: [{ firstSeq: 1, count: 1, watchIndex: 0, user: 0 }] };

  it.each<[cause: string, link: LinkKind | null, () => Buffer, line: RegExp]>([
    ['cluster', null, () => hello({ clusterId: 'other' }), /belongs to cluster other/],
    ['identity', null, () => hello({ uuid: 'another', standing: 'new' }), /another data directory/],
    ['key', null, () => hello({ nodeId: cluster.others(target)[1]!.id }), /not have the key/],
    ['stranger', null, () => hello({ nodeId: 'node-9', clusterId: '' }), /same secret/],
    ['version', null, () => encodeJson(FrameKind.hello, { version: 99 }), /protocol version 99/],
    ['greeting', null, () => encodeJson(FrameKind.hello, { version: 'x' }), /handshake has no/],
    ['frame', null, () => lengthOnly(2 ** 31), /frame of \d+ bytes/],
    ['frame', 'raft', () => lengthOnly(2 ** 30 + 1), /frame of \d+ bytes/],
    ['message', 'raft', () => flipped(Buffer.concat(encodeRaft(heartbeat(1)))), /wrong CRC/],
    ['message', 'raft', () => frame(99, Buffer.alloc(9)), /unexpected frame kind 99/],
    [
      'proposal',
      'raft',
      () =>
        Buffer.concat(
          encodeProposal({ expiry: NEVER, ...wrongWrites, chunks: [Buffer.from('*')] }),
        ),
      /proposal of \S+ refused/,
    ],
    ['snapshot', 'bulk', () => Buffer.concat(encodeChunk(5, Buffer.alloc(9))), /refused/],
  ])(
    'with the cause "%s" is counted each time, logged once, and changes nothing (link: %s)',
    async (cause, link, bytes, line) => {
      const { port } = target;
      const counter = `raft_peer_refused_${cause}`;
      const before = await raftInfo(port);
      const printed = target.output.length;
      // The real member may reconnect and replace our connection before its bytes are read, so this
      // repeats.
      const after = await eventually('five refusals are counted', async () => {
        const client = link === null ? connect() : await connectAsMember(link);
        await client.deliver(bytes());
        // An invalid proposal does not close the connection, since a client caused it.
        if (cause !== 'proposal') expect(await client.closes()).toBe(true);
        else client.destroy();
        const info = await raftInfo(port);
        return Number(info[counter]) - Number(before[counter]) >= 5 ? info : null;
      });
      expect(Number(after.raft_peer_refused)).toBeGreaterThanOrEqual(Number(after[counter]));
      // When a connection with the leader's id closes, the target forgets its leader until the next
      // heartbeat.
      const { raft_term } = await eventually('the leader is still the same', async () => {
        const info = await raftInfo(port);
        return info.raft_leader === before.raft_leader ? info : null;
      });
      expect(raft_term).toBe(before.raft_term);
      const lines = target.output
        .slice(printed)
        .split('\n')
        .filter((text) => line.test(text));
      expect(lines.length).toBeLessThanOrEqual(1);
    },
  );
});

function envelope(term: number): { from: string; to: string; term: number } {
  return { from: otherMemberId(), to: target.id, term };
}

function heartbeat(term: number): PeerMessage {
  return { type: 'heartbeat', ...envelope(term), commitIndex: 0, readRound: 1 };
}

/** A message of term 0, which is outdated for all members, with arbitrary numbers. */
function staleMessage(): PeerMessage {
  const any = (): number => random.pick([0, 1, 2, 1000, Number.MAX_SAFE_INTEGER]);
  const base = envelope(0);
  return random.pick<PeerMessage>([
    {
      type: 'heartbeat',
      ...base,
      commitIndex: any(),
      readRound: any(),
    },
    { type: 'heartbeatResponse', ...base, readRound: any(), promised: true, admitted: true },
    { type: 'append', ...base, prevIndex: any(), prevTerm: 0, commitIndex: any(), entries: [] },
    {
      type: 'appendResponse' as const,
      ...base,
      accepted: random.below(2) === 0,
      index: any(),
      hintIndex: any(),
      hintTerm: any(),
    },
    {
      type: 'vote',
      ...base,
      lastIndex: any(),
      lastTerm: any(),
      transfer: random.below(2) === 0,
      voterUuid: '',
    },
    {
      type: 'preVote',
      ...base,
      lastIndex: any(),
      lastTerm: any(),
      transfer: false,
      voterUuid: 'x',
    },
    { type: 'voteResponse', ...base, granted: true },
    { type: 'preVoteResponse', ...base, granted: true },
    { type: 'readIndexResponse', ...base, id: any(), index: any() },
    { type: 'timeoutNow', ...base, lastIndex: any(), lastTerm: any() },
  ]);
}

/** A valid append after `last`, to be damaged. */
function append(term: number, last: number): PeerMessage {
  const payload = Buffer.from('*3\r\n$3\r\nSET\r\n$7\r\ndamaged\r\n$1\r\n1\r\n');
  const runs = [{ node: 'node-9', incarnation: 1, firstSeq: 1, count: 1, watchIndex: 0, user: 0 }];
  const bytes = encodeRecord(
    { index: last + 1, term, kind: 'batch', time: 1, seed: 1, outOfMemory: false, runs, payload },
    [payload],
  );
  const entry = decodeEntry(bytes);
  if (typeof entry === 'string') throw new Error(entry);
  const base = envelope(term);
  return {
    type: 'append',
    ...base,
    prevIndex: last,
    prevTerm: term,
    commitIndex: 0,
    entries: [entry],
  };
}
