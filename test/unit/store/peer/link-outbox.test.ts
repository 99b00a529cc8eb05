// Which commit notifications a link drops.

import { expect, it } from 'vitest';
import { LinkOutbox } from '../../../../src/store/peer/link-outbox.js';
import { encodeRaft, type PeerMessage } from '../../../../src/store/peer/raft-codec.js';

const HEAD = { from: 'a', to: 'b', term: 2 };
const NOTICE = { ...HEAD, type: 'heartbeat', commitIndex: 7, readRound: 0 } as const;
const APPEND = {
  ...HEAD,
  type: 'append',
  prevIndex: 7,
  prevTerm: 2,
  commitIndex: 7,
  entries: [],
} as const;

function framesAfterNotice(message: PeerMessage): Buffer[] | null {
  const outbox = new LinkOutbox();
  outbox.addMessage(NOTICE);
  outbox.addMessage(message);
  return outbox.take();
}

it('drops a notification if the next message carries its commit index', () => {
  for (const next of [APPEND, { ...NOTICE, readRound: 3 }, { ...NOTICE, commitIndex: 8 }]) {
    expect(framesAfterNotice(next)).toEqual(encodeRaft(next));
  }
});

it('sends a notification ahead of any other message', () => {
  const answer = { ...HEAD, type: 'readIndexResponse', id: 1, index: 7 } as const;
  for (const next of [answer, { ...APPEND, prevIndex: 9 }, { ...NOTICE, term: 3 }]) {
    expect(framesAfterNotice(next)).toEqual([NOTICE, next].flatMap(encodeRaft));
  }
});
