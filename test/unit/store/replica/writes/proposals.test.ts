// Pending writes: sequence numbers, payloads, retransmission, and the leader's sequencer.

import { describe, expect, it } from 'vitest';
import { buildPayload, checkPayload } from '../../../../../src/store/machine/payload.js';
import type { PendingWrite } from '../../../../../src/store/replica/group.js';
import { Proposals } from '../../../../../src/store/replica/writes/proposals.js';
import { Sequencer } from '../../../../../src/store/replica/writes/sequencer.js';
import type { ErrorReply, Reply } from '../../../../../src/store/resp/reply.js';
import { encodeCommand } from '../../../../../src/store/resp/request.js';

class Write implements PendingWrite {
  readonly chunk: Buffer;
  readonly start: number;
  readonly end: number;
  readonly db: number;
  readonly endDb: number;
  readonly watchIndex: number;
  readonly user: number = 0;
  readonly seen: string[] = [];

  constructor(chunk: Buffer, start: number, end: number, db = 0, watchIndex = 0, endDb = db) {
    this.chunk = chunk;
    this.start = start;
    this.end = end;
    this.db = db;
    this.endDb = endDb;
    this.watchIndex = watchIndex;
  }

  static of(text: string, db = 0): Write {
    const chunk = encodeCommand(text.split(' '));
    return new Write(chunk, 0, chunk.length, db);
  }

  beforeApply(): void {
    this.seen.push('before');
  }

  onApplied(reply: Reply): void {
    this.seen.push(`reply ${String(reply)}`);
  }

  onFailed(error: ErrorReply): void {
    this.seen.push(error.code);
  }
}

describe('buildPayload', () => {
  it('joins adjacent writes from one buffer without copying', () => {
    const chunk = Buffer.concat([encodeCommand(['INCR', 'a']), encodeCommand(['INCR', 'b'])]);
    const half = chunk.length / 2;
    const { payload, runs } = buildPayload(
      [new Write(chunk, 0, half), new Write(chunk, half, chunk.length)],
      7,
    );
    expect(payload).toEqual(chunk);
    expect(payload.buffer).toBe(chunk.buffer);
    expect(runs).toEqual([{ firstSeq: 7, count: 2, watchIndex: 0, user: 0 }]);
  });

  it('selects databases and ends in database 0', () => {
    const { payload, runs } = buildPayload(
      [Write.of('SET a 1', 2), Write.of('SET b 1', 2), Write.of('SET c 1', 5)],
      1,
    );
    expect(checkPayload(payload, runs)).toBeNull();
    expect(payload.toString('latin1').match(/SELECT\r\n\$1\r\n(\d)/g)).toHaveLength(3);
  });

  it('tracks a SELECT inside a transaction', () => {
    const tx = Buffer.concat(
      ['MULTI', 'SELECT 4', 'EXEC'].map((text) => encodeCommand(text.split(' '))),
    );
    const { payload, runs } = buildPayload(
      [new Write(tx, 0, tx.length, 0, 0, 4), Write.of('SET a 1', 4)],
      1,
    );
    expect(checkPayload(payload, runs)).toBeNull();
    expect(payload.toString('latin1').match(/SELECT/g)).toHaveLength(2);
  });

  it('puts a WATCH transaction in its own run', () => {
    const guarded = Buffer.concat(
      ['WATCH a', 'MULTI', 'EXEC'].map((text) => encodeCommand(text.split(' '))),
    );
    const { payload, runs } = buildPayload(
      [Write.of('INCR a'), new Write(guarded, 0, guarded.length, 0, 33), Write.of('INCR a')],
      10,
    );
    expect(runs).toEqual([
      { firstSeq: 10, count: 1, watchIndex: 0, user: 0 },
      { firstSeq: 11, count: 1, watchIndex: 33, user: 0 },
      { firstSeq: 12, count: 1, watchIndex: 0, user: 0 },
    ]);
    expect(checkPayload(payload, runs)).toBeNull();
  });
});

describe('proposals of this node', () => {
  it('are numbered without a gap and answered in order, once', () => {
    const proposals = new Proposals();
    const writes = ['INCR a', 'INCR b', 'INCR c'].map((text) => Write.of(text));
    proposals.add(writes[0]!, 1);
    proposals.add(writes[1]!, 1);
    expect(proposals.nextBatch()).toMatchObject({ firstSeq: 1 });
    proposals.add(writes[2]!, 2);
    expect(proposals.nextBatch()).toMatchObject({ firstSeq: 3 });
    expect(proposals.nextBatch()).toBeNull();
    for (const seq of [1, 2, 3]) {
      proposals.beforeApply(seq);
      proposals.applied(seq, seq);
    }
    expect(writes.map((write) => write.seen)).toEqual(
      [1, 2, 3].map((n) => ['before', `reply ${n}`]),
    );
    expect(proposals.bytes).toBe(0);
  });

  it('keep their one answer when the node abandons a partly applied entry', () => {
    const proposals = new Proposals();
    const writes = ['INCR a', 'INCR b'].map((text) => Write.of(text));
    for (const write of writes) proposals.add(write, 1);
    proposals.nextBatch();
    proposals.applied(1, 1);
    proposals.failAll();
    expect(writes.map((write) => write.seen)).toEqual([['reply 1'], ['UNKNOWN']]);
  });

  it('time out as not executed before they get a sequence number, and as UNKNOWN after', () => {
    const proposals = new Proposals();
    const [sent, waiting, young] = ['INCR a', 'INCR b', 'INCR c'].map((text) => Write.of(text));
    proposals.add(sent!, 1);
    proposals.nextBatch();
    proposals.add(waiting!, 2);
    proposals.add(young!, 9);
    proposals.expire(5, false);
    expect([sent!.seen, waiting!.seen, young!.seen]).toEqual([['UNKNOWN'], ['CLUSTERDOWN'], []]);
    proposals.beforeApply(1);
    proposals.applied(1, 'late');
    expect(sent!.seen).toEqual(['UNKNOWN']);
    expect([...proposals.unapplied(0)]).toHaveLength(0);
  });

  it('are resent as no-ops once they or an earlier write of their connection have timed out', () => {
    const proposals = new Proposals();
    const source = { hasEnded: false };
    const own = ['a', 'b', 'c'].map((key) => Object.assign(Write.of(`INCR ${key}`, 2), { source }));
    const other = Write.of('INCR d', 2);
    proposals.add(own[0]!, 1);
    proposals.nextBatch();
    proposals.add(own[1]!, 9);
    proposals.add(other, 9);
    proposals.nextBatch();
    proposals.add(own[2]!, 9);
    proposals.expire(5, false);
    const resent = [...proposals.toResend(0)].map(({ chunks, runs }) => {
      expect(checkPayload(Buffer.concat(chunks), runs)).toBeNull();
      return String(Buffer.concat(chunks)).match(/^\w+/gm)!.join(' ');
    });
    expect(resent).toEqual(['MULTI EXEC', 'MULTI EXEC SELECT 2 INCR d SELECT 0']);
    for (const seq of [1, 2, 3]) proposals.applied(seq, seq);
    expect(own.map(({ seen }) => seen)).toEqual([['UNKNOWN'], ['UNKNOWN'], ['CLUSTERDOWN']]);
    expect([other.seen, proposals.bytes]).toEqual([['reply 3'], 0]);
  });

  it('are not sent once they are cancelled, but get the reply of a copy that was sent before', () => {
    const proposals = new Proposals();
    const pops = [Write.of('BLPOP a 0'), Write.of('BLPOP b 0')];
    proposals.add(pops[0]!, 1);
    proposals.nextBatch();
    proposals.add(pops[1]!, 1);
    for (const pop of pops) Object.assign(pop, { isCancelled: true });
    expect(proposals.nextBatch()).toBeNull();
    expect([...proposals.toResend(0)]).toMatchObject([{ noOps: 1 }]);
    proposals.applied(1, ['a', 'job']);
    expect(pops.map(({ seen }) => seen)).toEqual([['reply a,job'], ['CLUSTERDOWN']]);
  });

  it('marked as `patient` time out only when there is no leader', () => {
    const proposals = new Proposals();
    const patient = Object.assign(Write.of('LPOP a'), { patient: true });
    proposals.add(patient, 1);
    proposals.nextBatch();
    proposals.expire(5, false);
    expect(patient.seen).toEqual([]);
    proposals.expire(5, true);
    expect(patient.seen).toEqual(['UNKNOWN']);
  });

  it('can be resent from any sequence number until they are applied', () => {
    const proposals = new Proposals();
    for (let i = 0; i < 3; i++) {
      proposals.add(Write.of(`INCR k${i}`), 1);
      proposals.nextBatch();
    }
    expect([...proposals.unapplied(0)].map((batch) => batch.firstSeq)).toEqual([1, 2, 3]);
    expect([...proposals.unapplied(2)].map((batch) => batch.firstSeq)).toEqual([2, 3]);
    proposals.applied(1, null);
    expect([...proposals.unapplied(0)].map((batch) => batch.firstSeq)).toEqual([2, 3]);
  });

  it('covered by an installed snapshot are answered with UNKNOWN', () => {
    const proposals = new Proposals();
    const writes = ['INCR a', 'INCR b', 'INCR c'].map((text) => Write.of(text));
    for (const write of writes) proposals.add(write, 1);
    proposals.nextBatch();
    proposals.skipTo(2);
    expect(writes.map((write) => write.seen)).toEqual([['UNKNOWN'], ['UNKNOWN'], []]);
    proposals.applied(3, 'x');
    expect(writes[2]!.seen).toEqual(['reply x']);
  });
});

describe("the leader's sequencer", () => {
  const payload = Buffer.from('x');
  const offer = (s: Sequencer, firstSeq: number, count: number, node = 'n') =>
    s.offer({
      node,
      incarnation: 1,
      runs: [{ firstSeq, count, watchIndex: 0, user: 0 }],
      chunks: [payload],
      bytes: payload.length,
    });

  it('drops duplicates and reports the expected sequence number after a gap', () => {
    const sequencer = new Sequencer();
    sequencer.begin(() => 4, []);
    expect(offer(sequencer, 7, 1)).toEqual({ taken: false, expectedSeq: 5 });
    expect(offer(sequencer, 3, 2)).toEqual({ taken: true });
    expect(sequencer.empty).toBe(true);
    expect(offer(sequencer, 5, 2)).toEqual({ taken: true });
    expect(offer(sequencer, 5, 2)).toEqual({ taken: true });
    expect(sequencer.peek()!.runs).toEqual([
      { node: 'n', incarnation: 1, firstSeq: 5, count: 2, watchIndex: 0, user: 0 },
    ]);
  });

  it('resumes after the sequence numbers in the unapplied tail of the log', () => {
    const sequencer = new Sequencer();
    const runs = [{ node: 'n', incarnation: 1, firstSeq: 5, count: 3, watchIndex: 0, user: 0 }];
    sequencer.begin(
      () => 4,
      [{ index: 9, term: 1, kind: 'batch', time: 0, seed: 0, outOfMemory: false, runs, payload }],
    );
    expect(offer(sequencer, 9, 1)).toEqual({ taken: false, expectedSeq: 8 });
  });

  it('combines writes from several nodes into one entry, which stays pending until drop() is called', () => {
    const sequencer = new Sequencer();
    sequencer.begin(() => 0, []);
    offer(sequencer, 1, 2, 'a');
    offer(sequencer, 3, 1, 'a');
    offer(sequencer, 1, 1, 'b');
    const content = sequencer.peek()!;
    expect(content.runs.map((run) => [run.node, run.firstSeq, run.count])).toEqual([
      ['a', 1, 3],
      ['b', 1, 1],
    ]);
    expect(sequencer.peek()!.bytes).toBe(3);
    sequencer.drop();
    expect(sequencer.empty).toBe(true);
    expect(sequencer.bytes).toBe(0);
  });
});

it('the first applied write marks the member as caught up before earlier reads run', () => {
  const proposals = new Proposals();
  const write = Write.of('SET a 1');
  proposals.onFirstApply = () => write.seen.push('current');
  proposals.add(write, 0);
  const { firstSeq } = proposals.nextBatch()!;
  proposals.beforeApply(firstSeq);
  proposals.beforeApply(firstSeq);
  expect(write.seen).toEqual(['current', 'before', 'before']);
});
