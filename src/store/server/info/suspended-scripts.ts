// The INFO fields for scripts that are suspended, or were until recently.

import type { Server } from '../server.js';
import type { InfoField } from './format.js';

export function suspendedScriptFields({ group }: Pick<Server, 'group'>): InfoField[] {
  const running = group.machine.scripting?.running;
  const now = group.now();
  const records = [running?.suspensions, running?.localSuspensions].flatMap(
    (each) => each?.recent(now) ?? [],
  );
  return records.map(({ name, scope, until }, i) => {
    const seconds = Math.max(0, Math.ceil((until - now) / 1000));
    return [`suspended_script${i}`, `name=${name},scope=${scope},seconds=${seconds}`];
  });
}
