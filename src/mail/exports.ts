// The `helios-atlas/smtp` entry point. It lets a custom SMTP server share limits, relay rules,
// sessions and the queue with other mail nodes, over Helios, Valkey or Redis.

export type { StoreCredentials } from '../client/connection/store.js';
export type { Counted, LimitRow } from './limits/limit.js';
export type { Taken } from './limits/limits.js';
export type { Caller } from './limits/uses.js';
export type { QueueDepth } from './queue/queue.js';
export type { CustomServerOptions } from './receive/adapter/program-options.js';
export type { ListedSession } from './receive/sessions.js';
export type { SharedMailSettings } from './settings/settings-type.js';
export { SharedMail } from './shared-mail.js';
export { SmtpReply } from './smtp-reply.js';
