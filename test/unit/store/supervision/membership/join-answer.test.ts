// What a node answers when a cluster asks it to join: it accepts without data, leaves its own empty
// cluster, and never gives up data by itself.

import { describe, expect, it } from 'vitest';
import type { Hello } from '../../../../../src/store/peer/handshake.js';
import {
  answerJoin,
  answerLatePeer,
  type LocalJoinState,
} from '../../../../../src/store/supervision/membership/join-answer.js';

const HELLO: Hello = {
  kind: 'join',
  to: 'd',
  nodeId: 'a',
  uuid: 'a-1',
  clusterId: 'C',
  key: 'a-key',
  vouchedBy: [],
  trusted: false,
  standing: 'admitted',
  level: 1,
  respAddress: '',
  raftAddress: 'a:1',
  members: 'a=a:1,d=d:1',
} as const;
const ALONE: LocalJoinState = {
  nodeId: 'd',
  clusterId: 'D',
  admission: 'admitted',
  alone: true,
  hasData: false,
  awaits: () => false,
} as const;

describe('a node that is asked to join', () => {
  it.each<[string, Partial<LocalJoinState>]>([
    ['is new', { admission: 'new', clusterId: '', alone: false }],
    ['waits to be added', { admission: 'joining', clusterId: '', alone: false }],
    ['belongs to this cluster', { clusterId: 'C', alone: false, hasData: true }],
  ])('accepts if it %s', (_, standing) => {
    expect(answerJoin(HELLO, { ...ALONE, ...standing })).toEqual({ refusal: null, leave: false });
  });

  it('leaves its single-node cluster if that was never written to', () => {
    expect(answerJoin(HELLO, ALONE)).toMatchObject({ refusal: { code: 'again' }, leave: true });
  });

  it.each<[string, Partial<LocalJoinState>, RegExp]>([
    ['has data', { hasData: true }, /has data of its own .*RAFT\.RESET d at d/],
    [
      'is in another cluster',
      { alone: false, hasData: true },
      /remove it there, then RAFT\.RESET d/,
    ],
    [
      'has data, but no cluster ID',
      { alone: false, hasData: true, clusterId: '' },
      /has data of its own \(cluster unknown\)\. To delete that data: RAFT\.RESET d/,
    ],
    ['is another node', { nodeId: 'e' }, /this node is e, not d/],
  ])('refuses if it %s', (_, standing, reason) => {
    const { refusal, leave } = answerJoin(HELLO, { ...ALONE, ...standing });
    expect(refusal).toMatchObject({ code: '', reason: expect.stringMatching(reason) });
    expect(leave).toBe(false);
  });
});

describe('a standalone node that another node lists as a member', () => {
  it('leaves its own cluster if that is empty', () => {
    expect(answerLatePeer(HELLO, ALONE)?.leave).toBe(true);
    expect(answerLatePeer({ ...HELLO, clusterId: '' }, ALONE)?.leave).toBe(true);
  });

  it('keeps its data and tells the operator what to do', () => {
    const self = { ...ALONE, hasData: true };
    expect(answerLatePeer(HELLO, self)?.refusal?.reason).toMatch(/second cluster.*RAFT\.RESET d/);
    const answer = answerLatePeer({ ...HELLO, clusterId: '', standing: 'new' }, self);
    expect(answer?.leave).toBe(false);
    expect(answer?.refusal?.reason).toMatch(
      /serves alone and has data.*RAFT\.ADDPEER a a:1 at d.*RAFT\.RESET d/,
    );
  });

  it.each<[string, Partial<Hello>, Partial<LocalJoinState>]>([
    ['is not in the list', { members: 'a=a:1' }, {}],
    ['has members', {}, { alone: false }],
    ['is of the same cluster', { clusterId: 'D' }, {}],
  ])('gives no answer if it %s', (_, hello, standing) => {
    expect(answerLatePeer({ ...HELLO, ...hello }, { ...ALONE, ...standing })).toBeNull();
  });
});
