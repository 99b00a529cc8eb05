// Records administrative actions: who did what, from where, and with what result. Each action goes
// to the node's log, and to the replicated audit log (store/machine/audit-log.ts) if any member
// serves the HTTP API, which is the only way to read it.

import { reasonOf } from '../base/errors.js';
import { resultText } from '../base/reports/audit-text.js';
import type { Logger } from '../observe/logger.js';
import { HttpError } from '../platform/http/http.js';
import { formatId, type StreamId } from '../store/keyspace/stream-id.js';
import { AUDIT_DATABASE, type AuditEntry, auditCommand } from '../store/machine/audit-log.js';
import { ErrorReply, SimpleString } from '../store/resp/reply.js';
import { utf8Bytes } from '../store/server/inspect/byte-text.js';
import type { ActionListener, Server } from '../store/server/server.js';
import type { ReloadReport } from '../store/settings/reload.js';
import { nameOf } from './access/roles.js';
import type { AuditAction } from './api-types.js';
import { upToDate, write } from './group-calls.js';

type Actor = Pick<AuditAction, 'user' | 'from'>;

const FIELD_CHARS_MAX = 500;

export class Audit {
  readonly #server: Server;
  readonly #logger: Logger;
  readonly #servesHttp: boolean;

  constructor(server: Server, logger: Logger, servesHttp: boolean) {
    this.#servesHttp = servesHttp;
    this.#server = server;
    this.#logger = logger;
  }

  /** Records an administrative command of a Redis client. */
  readonly noteCommand: ActionListener = ({ user, remote }, args, reply) => {
    const [action, result] = [args.join(' '), replyText(reply)].map(fromUtf8) as [string, string];
    this.note({ user: nameOf(user), from: remote, action, result });
  };

  /** Logs an action locally, and replicates it. */
  note({ user, from, action, result }: Actor & Pick<AuditAction, 'action' | 'result'>): void {
    const { group } = this.#server;
    const node = group.status().nodeId;
    const cut = (text: string): string => text.slice(0, FIELD_CHARS_MAX);
    const noted = { node, user: cut(user), from, action: cut(action), result: cut(result) };
    this.#logger.info('Administration', noted);
    if (!this.#servesHttp && group.membership().members.every(({ httpUrl }) => !httpUrl)) return;
    const command = auditCommand(Object.entries(noted).flat().map(utf8Bytes));
    write(group, command, AUDIT_DATABASE).catch((error: unknown) => {
      this.#logger.warn('Failed to write to the cluster audit log', { ...noted, error });
    });
  }

  /** Runs an action of the HTTP API, and records its outcome. */
  async noteOutcome(actor: Actor, action: string, run: () => unknown): Promise<unknown> {
    try {
      const reply = await run();
      this.note({ ...actor, action, result: resultText(reply) });
      return reply;
    } catch (error) {
      // After any error other than a refusal, data may have changed.
      const isRefusal = error instanceof HttpError && error.status < 500;
      if (!isRefusal) this.note({ ...actor, action, result: reasonOf(error) });
      throw error;
    }
  }

  /** Runs `reload`, and records the names of the changed settings, or the error. */
  noteReload(actor: Actor, reload: () => ReloadReport): ReloadReport {
    const action = 'reload of the configuration';
    try {
      const report = reload();
      this.note({ ...actor, action, result: `changed: ${report.changed.join(' ')}` });
      return report;
    } catch (error) {
      this.note({ ...actor, action, result: String(error) });
      throw error;
    }
  }

  /** Lists the actions before the given ID, newest first. */
  async list(count: number, before: string | null): Promise<readonly AuditAction[]> {
    const { group } = this.#server;
    await upToDate(group);
    return group.machine.audit.newest(count, before === null ? null : idOf(before)).map(toAction);
  }

  /** Lists the actions after the given ID, oldest first. */
  after(id: string, count: number): readonly AuditAction[] {
    return this.#server.group.machine.audit.after(idOf(id), count).map(toAction);
  }

  /** The ID of the newest action that this node has applied. */
  get lastId(): string {
    return formatId(this.#server.group.machine.audit.lastId);
  }
}

/** Decodes an argument or reply, which is a Latin-1 string of UTF-8 bytes. */
function fromUtf8(text: string): string {
  return Buffer.from(text.slice(0, 4 * FIELD_CHARS_MAX), 'latin1').toString();
}

function replyText(reply: unknown): string {
  if (reply instanceof ErrorReply || reply instanceof SimpleString) return reply.text;
  return typeof reply === 'string' || typeof reply === 'number' ? String(reply) : 'OK';
}

function idOf(text: string): StreamId {
  const [ms = 0, seq = 0] = text.split('-').map(Number);
  return { ms, seq };
}

function toAction({ id, items }: AuditEntry): AuditAction {
  const texts = items.map((text) => Buffer.from(text, 'latin1').toString());
  const pairs = texts.flatMap((name, at) => (at % 2 === 0 ? [[name, texts[at + 1] ?? '']] : []));
  const { node = '', user = '', from = '', action = '', result = '' } = Object.fromEntries(pairs);
  return { id: formatId(id), time: Number(id.ms), node, user, from, action, result };
}
