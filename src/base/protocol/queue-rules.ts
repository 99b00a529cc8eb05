// The names and the layout that identify the keys of programs up to 0.12.0, which declare nothing
// (key-declarations.ts). `apply` depends on them, so a change needs a feature level.

export type KeyPredicate = (key: string) => boolean;

/** The name of the mail programs' plain-text secrets, under any namespace. */
export function isNamedProxyKey(key: string): boolean {
  return key.endsWith('proxy-key') && /[^0-9A-Za-z_]proxy-key$/.test(key);
}

// The queue layout (store/machine/replay/protected-keys.ts, cli/restore/live-queues.ts). All keys
// of a queue start with `<prefix>{<name>}:`, which keeps them together in a slot migration. A name
// alone is not enough, because a cache may well have a key `{ann}:state`.

export const HASH_TAG_END = '}:';
/** Hash tags examined per key. A prefix may contain tags of its own. */
export const TAGS_MAX = 4;
export const COORDINATION_TAG = '{cluster}:';
export const MAIL_QUEUE_TAG = '{q}:';
/** The list of deleted messages, directly under the mail namespace. */
export const REMOVED_MAIL_KEY = 'removed';
/** A queue that has had a job has this hash field. */
export const COUNTS_KEY = 'counts';
export const COUNTS_FIELD = 'enqueued';
/** A queue can have limits and schedules before its first job. */
export const SETTINGS_KEY = 'settings';
export const SETTINGS_FIELD = /^(?:paused$|listened$|limit:|schedule:|slot:)/;
/** The parts of a queue's first job are stored before the queue exists. */
export const JOB_PART = /^job:\S{1,200}:\d+$/;
export const QUEUE_LIST_SUFFIXES = ['queues', 'schedules'];
/** Members of a set that are examined to tell whether it lists queues. */
export const SAMPLED_MEMBERS_MAX = 16;

/** The mail queue of version 0.1.0 has one of these keys while it holds mail. */
export function legacyMailKeys(queuePrefix: string): string[] {
  if (!queuePrefix.endsWith(MAIL_QUEUE_TAG)) return [];
  return ['pending', 'attempts', 'failed'].map((name) => queuePrefix + name);
}
