// `doctor` checks for scripts that have stalled their shard, or were suspended for that.

import { formatDuration } from '../base/text/quantities.js';
import { listIn, type StoreView } from './cluster-view.js';
import type { Finding } from './findings.js';

export function scriptFindings(view: StoreView): Finding[] {
  return [...suspensionFindings(view), ...stallFindings(view)];
}

/** Every member runs a script that may write, so several report the same one. */
function stallFindings({ members }: StoreView): Finding[] {
  const findings = new Map<string, Finding>();
  for (const value of members.flatMap(({ info }) => listIn(info, 'stalling_script'))) {
    const [, name, user, stopped, age] =
      /^name=(\w+),user=([^,]*),stopped=(\d),age=(\d+)/.exec(value) ?? [];
    if (name === undefined) continue;
    const ago = `${formatDuration(1000 * Number(age))} ago`;
    const end = stopped === '1' ? 'was stopped' : 'finished';
    findings.set(name, {
      level: 'warning',
      member: '',
      what: `script ${name}${user && ` of user ${user}`} began ${ago}, and made all clients wait until it ${end}`,
      advice:
        'SCRIPT SHOW or FUNCTION LIST WITHCODE prints the code. Fix an endless loop, or split the ' +
        'work into batches. A lower busy-reply-threshold stops such a script sooner.',
    });
  }
  return [...findings.values()];
}

function suspensionFindings({ members }: StoreView): Finding[] {
  /** By script, scope and key, because several members report the same suspension. */
  const findings = new Map<string, Finding>();
  for (const value of members.flatMap(({ info }) => listIn(info, 'suspended_script'))) {
    const [, name, scope, seconds] = /^name=(\w+),scope=(\w+),seconds=(\d+)/.exec(value) ?? [];
    const key = /,key=([^,]+)/.exec(value)?.[1];
    const id = `${name} ${scope} ${key}`;
    if (name === undefined || findings.get(id)?.level === 'problem') continue;
    const isForMemory = value.includes(',cause=memory');
    const fault = isForMemory ? 'ran out of memory' : 'did more than busy-reply-threshold allows';
    const remedy = isForMemory
      ? 'only handles much data, split it into batches.'
      : 'only needs more time, raise busy-reply-threshold, which lifts the suspension.';
    const ownCalls = key === undefined ? 'its calls' : `its calls on the key ${key}`;
    const subject = scope === 'script' ? ownCalls : `calls of ${scope} scripts`;
    const isOver = seconds === '0';
    const state = isOver ? 'were suspended until recently' : `are suspended for ${seconds} s`;
    findings.set(id, {
      level: isOver ? 'warning' : 'problem',
      member: '',
      what: `script ${name} ${fault}, and ${subject} ${state}`,
      advice:
        'Look for an endless loop: SCRIPT SHOW or FUNCTION LIST WITHCODE prints the code. If the ' +
        `script ${remedy}`,
    });
  }
  return [...findings.values()];
}
