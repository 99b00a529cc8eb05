// Chooses the steps that a command line asks for.

import type { ReleaseCheck } from './check.js';
import type { Drill } from './drills.js';
import type { Step } from './step.js';

export interface ReleasePlan {
  readonly required: readonly Step[];
  readonly drills: readonly Drill[];
}

export interface SelectionFlags {
  readonly only?: string | undefined;
  readonly changed?: string | undefined;
  readonly skip?: string | undefined;
  readonly list?: boolean | undefined;
}

export function chooseSteps(check: ReleaseCheck, plan: ReleasePlan, flags: SelectionFlags): Step[] {
  const { only, changed, skip, list } = flags;
  const all = [...plan.required, ...plan.drills];
  const skipped = selectSteps(all, skip?.split(',') ?? []);
  const chosen = selectSteps(all, only?.split(',') ?? []);
  if (changed !== undefined) {
    chosen.push(...plan.drills.filter((drill) => check.hasChanged(changed, drill.repeatAfter)));
  } else if (only === undefined) {
    chosen.push(...plan.required, ...(list ? plan.drills : check.withFailures(plan.drills)));
  }
  return [...new Set(chosen)].filter((step) => !skipped.includes(step));
}

/** The steps that `names` select, in that order. `chaos` names no step, and selects `chaos-*`. */
function selectSteps(steps: readonly Step[], names: readonly string[]): Step[] {
  return names.flatMap((name) => {
    const named = steps.find((step) => step.name === name);
    if (named !== undefined) return [named];
    const found = steps.filter((step) => step.name.startsWith(`${name}-`));
    if (found.length === 0) throw new Error(`there is no step "${name}"; --list shows the steps`);
    return found;
  });
}
