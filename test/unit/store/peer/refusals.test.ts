// Refusals are always counted, and logged once a minute for each cause and source.

import { describe, expect, it } from 'vitest';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import {
  decodeHello,
  encodeHello,
  PROTOCOL_VERSION,
} from '../../../../src/store/peer/handshake.js';
import { hostOf, PeerRefusals } from '../../../../src/store/peer/refusals.js';

function setup(): { at: (ms: number) => void; logged: string[]; refusals: PeerRefusals } {
  let now = 0;
  const clock: Clock = { ...systemClock, monotonic: () => now };
  const logged: string[] = [];
  const refusals = new PeerRefusals(clock, (text) => logged.push(text));
  const at = (ms: number): void => {
    now = ms;
  };
  return { at, logged, refusals };
}

describe('refusals', () => {
  it('are logged once a minute, with the number of similar ones', () => {
    const { at, logged, refusals } = setup();
    for (let i = 0; i < 5; i++) refusals.note('frame', 'node-2', 'a frame');
    expect(logged).toEqual(['a frame']);
    at(59_999);
    refusals.note('frame', 'node-2', 'a frame');
    expect(logged).toHaveLength(1);
    at(60_000);
    refusals.note('frame', 'node-2', 'a frame');
    expect(logged[1]).toBe('a frame (5 similar messages suppressed)');
    at(200_000);
    refusals.note('frame', 'node-2', 'a frame');
    expect(logged[2]).toBe('a frame');
    expect(refusals.counts.frame).toBe(8);
  });

  it('with another cause or source get a line of their own', () => {
    const { logged, refusals } = setup();
    refusals.note('frame', 'node-2', 'one');
    refusals.note('message', 'node-2', 'two');
    refusals.note('frame', 'node-3', 'three');
    expect(logged).toEqual(['one', 'two', 'three']);
    expect(refusals.counts).toMatchObject({ frame: 2, message: 1, cluster: 0 });
  });

  it('from very many sources cause few lines and use little memory', () => {
    const { at, logged, refusals } = setup();
    for (let i = 0; i < 10_000; i++) refusals.note('greeting', `10.0.0.${i}`, `from ${i}`);
    expect(logged).toHaveLength(65);
    expect(refusals.counts.greeting).toBe(10_000);
    // Sources that were quiet for long are forgotten.
    at(120_000);
    refusals.note('greeting', 'new', 'from a new one');
    expect(logged.at(-1)).toBe('from a new one');
  });
});

describe('the source of a connection', () => {
  it('is its host without the port', () => {
    expect(['10.0.0.1:4711', '[::1]:4711', 'unknown'].map(hostOf)).toEqual([
      '10.0.0.1',
      '[::1]',
      'unknown',
    ]);
  });
});

describe('a hello', () => {
  const self = {
    nodeId: 'a',
    uuid: 'u',
    clusterId: 'c',
    standing: 'admitted' as const,
    level: 1,
    respAddress: 'h:1',
    raftAddress: 'h:2',
    members: '',
    proofs: '',
    vouchers: '',
  };
  const body = encodeHello(self, 'raft', 'b').subarray(5);
  const helloWith = (fields: object): Buffer =>
    Buffer.from(JSON.stringify({ ...JSON.parse(body.toString()), ...fields }));

  it('is decoded with its node ids and link kind', () => {
    expect(decodeHello(body)).toMatchObject({ nodeId: 'a', to: 'b', kind: 'raft' });
  });

  it('with another protocol version is rejected with an error that names both versions', () => {
    const newer = PROTOCOL_VERSION + 1;
    for (const hello of [
      helloWith({ version: newer }),
      Buffer.from(JSON.stringify({ version: newer, quite: 'different' })),
    ]) {
      expect(decodeHello(hello)).toMatchObject({
        cause: 'version',
        reason: `peer protocol version ${newer}, expected ${PROTOCOL_VERSION}`,
      });
    }
  });

  it.each([
    ['no JSON', Buffer.from('GET / HTTP/1.1')],
    ['no object', Buffer.from('7')],
    ['no version', helloWith({ version: undefined })],
    ['no uuid', helloWith({ uuid: undefined })],
    ['an unknown standing', helloWith({ standing: 'emperor' })],
    ['an unknown link kind', helloWith({ kind: 'party' })],
    ['an oversized node id', helloWith({ nodeId: 'x'.repeat(5000) })],
  ])('with %s is refused', (_, hello) => {
    expect(decodeHello(hello)).toMatchObject({ cause: 'greeting' });
  });
});
