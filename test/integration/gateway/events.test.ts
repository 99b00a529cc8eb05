// Event streams: replay of recent events, slow readers, and member liveness.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { Audit } from '../../../src/gateway/audit.js';
import { Events } from '../../../src/gateway/events.js';
import { silentLogger } from '../../../src/observe/logger.js';
import type { HttpStream } from '../../../src/platform/http/http.js';
import { systemClock, type Timer } from '../../../src/platform/time/clock.js';
import { makeServer } from '../store/server/test-server.js';

const LEADER = { leader: 'node-2', term: 7 };

let events: Events;
let group: ReturnType<typeof makeServer>['group'];
let close: () => void;
/** Runs the callback of the periodic timer. */
let tick: () => void;
let now = 0;
beforeEach(() => {
  const every = (_ms: number, run: () => void): Timer => {
    tick = run;
    return { cancel: () => {} };
  };
  const fixture = makeServer([], { ...systemClock, monotonic: () => now, every });
  const { server } = fixture;
  group = fixture.group;
  const audit = new Audit(server, silentLogger, true);
  fixture.actionListeners.push(audit.noteCommand);
  events = new Events(server, audit);
  close = () => {
    events.close();
    server.close();
  };
});
afterEach(() => close());

class Reader implements HttpStream {
  pendingBytes = 0;
  text = '';
  open = true;
  #closed = (): void => {};

  constructor(seesActions = false) {
    events.open(() => seesActions)(this);
  }

  write(text: string): void {
    this.text += text;
  }
  end(): void {
    this.open = false;
    this.#closed();
  }
  destroy(): void {
    this.end();
  }
  onClose(run: () => void): void {
    this.#closed = run;
  }
}

it('replays recent events, and sends audit entries only to authorized readers', () => {
  events.emit('leader', LEADER);
  const action = { id: '1-1', time: 1, node: 'a', user: 'b', from: 'c', action: 'd', result: 'e' };
  events.emit('action', action);
  const viewer = new Reader();
  const admin = new Reader(true);
  expect(viewer.text).toMatch(
    /event: leader\ndata: \{"time":\d+,"leader":"node-2","term":7\}\n\n$/,
  );
  expect(admin.text).toContain('event: action');
  events.emit('action', action);
  expect(viewer.text).not.toContain('event: action');
});

it('limits streams to 400 and disconnects slow readers', () => {
  const readers = Array.from({ length: 400 }, () => new Reader());
  expect(() => new Reader()).toThrow('400 event streams');
  for (const reader of readers.slice(1)) reader.pendingBytes = 1e6;
  events.emit('leader', LEADER);
  expect(readers.filter(({ open }) => open)).toEqual([readers[0]]);
  expect(new Reader().open).toBe(true);
});

it('does not report peers as suspect right after this node has stalled', () => {
  const reader = new Reader();
  const { members, ...status } = group.membership();
  const silent = members.map((member) => ({ ...member, silentMs: 3000 }));
  group.membership = () => ({ ...status, members: silent });
  now += 3000;
  tick();
  expect(reader.text).not.toContain('event: member');
  now += 500;
  tick();
  expect(reader.text).toContain('"status":"suspect"');
});
