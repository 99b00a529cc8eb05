// How entries below KEY_RULES_LEVEL recognize the scripts of the libraries: by the name of their
// first key.

const QUEUE_SCRIPT_KEY = /\{cluster\}:|(?:queues|removed|\}:(?:seq|wake|workers|settings|lock))$/;
const LIMIT_STEP_KEY = /(?:\{l\}:|:_)step:/;

export function isQueueScriptKey(firstKey: string): boolean {
  return QUEUE_SCRIPT_KEY.test(firstKey);
}

/** This holds below DECLARED_LIMITS_LEVEL. */
export function isLimitStep(firstKey: string): boolean {
  return LIMIT_STEP_KEY.test(firstKey);
}

/** Excludes locks such as `{order}:lock`, on which users' scripts spin. */
export function wasNeverSuspended(firstKey: string): boolean {
  if (firstKey.endsWith('}:lock')) return /\{cluster\}:|\{q\}:lock$/.test(firstKey);
  return isQueueScriptKey(firstKey) || isLimitStep(firstKey);
}
