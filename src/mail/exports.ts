// What `import ... from 'helios-atlas/smtp'` gives: it makes an SMTP server of your own one of the
// SMTP nodes, which share limits, relay rules, sessions and a queue over Helios, Valkey or Redis.

export type { Counted, LimitRow } from './limits/limit.js';
export type { Taken } from './limits/limits.js';
export type { Caller } from './limits/uses.js';
export type { QueueDepth } from './queue/queue.js';
export type { ListedSession } from './receive/sessions.js';
export type { SharedMailSettings } from './settings-type.js';
export { SharedMail } from './shared-mail.js';
export { SmtpReply } from './smtp-reply.js';
