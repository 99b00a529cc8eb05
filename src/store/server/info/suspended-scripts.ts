// The INFO fields for scripts that are suspended or were until recently, and for recent stalls.

import { describeScope, percentEncoded } from '../../commands/scripting/suspensions.js';
import type { Server } from '../server.js';
import type { InfoField } from './format.js';

const STALL_SHOWN_SECONDS = 3600;

export function suspendedScriptFields({ group }: Pick<Server, 'group'>): InfoField[] {
  const running = group.machine.scripting?.running;
  const now = group.now();
  const records = [running?.suspensions, running?.localSuspensions].flatMap(
    (each) => each?.recent(now) ?? [],
  );
  return records.map((record, i) => {
    const { name, until } = record;
    const { scope, key } = describeScope(record);
    const seconds = Math.max(0, Math.ceil((until - now) / 1000));
    const cause = record.isForMemory ? ',cause=memory' : '';
    const fields = `name=${name},scope=${scope},seconds=${seconds}${cause}`;
    return [`suspended_script${i}`, key === '' ? fields : `${fields},key=${key}`];
  });
}

export function stallingScriptFields({ group }: Pick<Server, 'group'>): InfoField[] {
  const ageOf = (at: number): number => Math.max(0, Math.floor((group.now() - at) / 1000));
  return (group.machine.scripting?.running.stalls ?? [])
    .filter(({ at }) => ageOf(at) <= STALL_SHOWN_SECONDS)
    .map(({ name, user, at, wasStopped }, i) => [
      `stalling_script${i}`,
      `name=${name},user=${percentEncoded(user)},stopped=${Number(wasStopped)},age=${ageOf(at)}`,
    ]);
}
