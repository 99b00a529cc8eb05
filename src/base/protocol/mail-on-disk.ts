// The keys of the mail queue, whose values members keep on disk. Their hash tags are part of the
// data format, and not a key rule: "Keys of the libraries" in ../../README.md says why.

export const MESSAGE_QUEUE = 'q';
export const BODY_QUEUE = 'bodies';

const MESSAGE_JOB = `{${MESSAGE_QUEUE}}:job:`;
const BODY_JOB = `{${BODY_QUEUE}}:job:`;
const PROBE = `{${MESSAGE_QUEUE}}:probe`;
const FIRST_SCRIPT_KEYS = [MESSAGE_QUEUE, BODY_QUEUE].map((name) => `{${name}}:seq`);

/** True if the key's value may be on disk. `apply` and the loading of snapshots depend on this. */
export function isExternalKey(key: string): boolean {
  return key.includes('{') && (key.includes(MESSAGE_JOB) || key.includes(BODY_JOB));
}

/** True for the first key of a queue script on the messages or their bodies. */
export function isMailScriptKey(firstKey: string): boolean {
  return FIRST_SCRIPT_KEYS.some((end) => firstKey.endsWith(end));
}

/** A part of a new body, or the key with which mail nodes test whether the store has room. */
export function isNewMailKey(key: string): boolean {
  return key.includes(BODY_JOB) || key.endsWith(PROBE);
}
