// CLIENT PAUSE: for some time all commands wait, or only those that may write.

import type { Gate, GatedCommand } from '../gates.js';
import type { Server } from '../server.js';

/** Commands that go through the log here, but are not writes in Redis. */
const WRITE_PAUSE_EXEMPT: readonly string[] = ['script|load'];

class Pause implements Gate {
  readonly name = 'pause';
  readonly until: number;
  readonly mode: 'all' | 'write';

  constructor(until: number, mode: 'all' | 'write') {
    this.until = until;
    this.mode = mode;
  }

  holds({ name }: GatedCommand, mayWrite: boolean): boolean {
    // A tool may send CLIENT PAUSE to each member, and the first call has paused them all.
    if (name === 'client|unpause' || name === 'client|pause') return false;
    if (this.mode === 'all') return true;
    // Redis treats PFCOUNT as a possible write.
    return name === 'pfcount' || (mayWrite && !WRITE_PAUSE_EXEMPT.includes(name));
  }
}

/** Never shortens or weakens a pause that is under way. */
export function pauseClients(server: Server, ms: number, mode: 'all' | 'write'): void {
  const now = server.clock.monotonic();
  const gate = server.gates.find('pause');
  const current = gate instanceof Pause && gate.until > now ? gate : null;
  const until = Math.max(current?.until ?? 0, now + ms);
  server.gates.close(new Pause(until, current?.mode === 'all' ? 'all' : mode));
}
