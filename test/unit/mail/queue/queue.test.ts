// Queue ids.

import { describe, expect, it } from 'vitest';
import { newQueueId } from '../../../../src/mail/queue/queue.js';

describe('newQueueId', () => {
  it('returns unique ids that sort by time', () => {
    const early = newQueueId(1_700_000_000_000);
    expect(early < newQueueId(1_700_000_000_001)).toBe(true);
    expect(early).toMatch(/^[0-9a-z]{22}$/);
    const many = Array.from({ length: 1_000 }, () => newQueueId(5));
    expect(new Set(many).size).toBe(1_000);
  });
});
