// Which snapshot a quarantined member requests.

import { expect, it } from 'vitest';
import { encodeSnapshotWanted } from '../../../../../src/store/peer/digest-codec.js';
import { BODY_OFFSET, FrameKind } from '../../../../../src/store/peer/frame.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import {
  Integrity,
  type IntegrityDeps,
} from '../../../../../src/store/replica/snapshots/integrity.js';

it('a quarantined member requests a snapshot that leaves no gap before its log, even after a late digest check', () => {
  const wanted: [string, Buffer][] = [];
  const core = {
    membership: membershipOf(['a', 'b', 'c'], []),
    quarantined: false,
    firstIndex: 501,
    quarantine() {
      this.quarantined = true;
    },
  };
  const integrity = new Integrity({
    nodeId: 'a',
    core,
    store: { snapshot: null },
    links: {
      isUp: () => true,
      sendFrame: (to: string, frame: Buffer) => {
        if (frame[BODY_OFFSET - 1] === FrameKind.snapshotWanted) wanted.push([to, frame]);
      },
    },
    clock: { monotonic: () => 1, after: () => ({ cancel: () => {} }) },
    logger: { error: () => {} },
    onQuarantine: () => {},
  } as unknown as IntegrityDeps);
  void integrity.compare(100, 'wrong', 0);
  integrity.onDigest('b', { index: 100, digest: 'right', wanted: false });
  integrity.onDigest('c', { index: 100, digest: 'right', wanted: false });
  expect(integrity.quarantined).toBe(true);
  integrity.poll();
  expect(wanted).toEqual([['b', encodeSnapshotWanted(500)]]);
});
