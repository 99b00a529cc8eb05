// The replicated history that makes an edit of the members' configuration files apply only once.
// Every member proposes the edit when it next starts or reloads, which may be long after the
// first member did, and after a CONFIG SET that the edit must not undo.
//
// The history is stored among the cluster settings, under names that no setting has. Snapshots,
// backups and other shards therefore carry it.

import { parseJson } from '../../base/text/json.js';
import { isCount } from '../../base/text/numbers.js';
import { clusterSettings, type SettingEdit } from '../settings/cluster-settings.js';

/** A value that an edit has ordered, or null for a removal, and the revision of that edit. */
type PastEdit = readonly [text: string | null, revision: number];

const EDITS_PREFIX = 'edits of ';
const REVOKED_PASSWORDS = 'revoked passwords';
/** For each setting. */
const EDITS_MAX = 32;
const REVOKED_PASSWORDS_MAX = 256;
/** The hexadecimal digits that are kept of a revoked password's hash. */
const FINGERPRINT_LENGTH = 16;

export class SettingHistory {
  readonly #texts: Map<string, string>;

  constructor(texts: Map<string, string>) {
    this.#texts = texts;
  }

  /** The revision of the latest edit; 0 before the first. */
  get revision(): number {
    const edits = [...clusterSettings.keys()].flatMap((name) => this.#editsOf(name));
    return Math.max(0, ...edits.map(([, revision]) => revision));
  }

  /** True if another member has made this edit since the proposer's file got its old value. */
  isRepeat({ name, from, to, since }: SettingEdit): boolean {
    const revisions = new Map(this.#editsOf(name));
    return (revisions.get(to) ?? 0) > Math.max(since, revisions.get(from) ?? 0);
  }

  addEdit({ name, to }: SettingEdit): void {
    const others = this.#editsOf(name).filter(([text]) => text !== to);
    const edits = [...others, [to, this.revision + 1]].slice(-EDITS_MAX);
    this.#texts.set(EDITS_PREFIX + name, JSON.stringify(edits));
  }

  /** True if the default user has lost the password with this hash, even if it has it again. */
  wasRevoked(hash: string): boolean {
    return this.#revoked.includes(hash.slice(0, FINGERPRINT_LENGTH));
  }

  addRevoked(hash: string): void {
    const fingerprint = hash.slice(0, FINGERPRINT_LENGTH);
    const all = [...this.#revoked.filter((each) => each !== fingerprint), fingerprint];
    this.#texts.set(REVOKED_PASSWORDS, all.slice(-REVOKED_PASSWORDS_MAX).join(' '));
  }

  get #revoked(): readonly string[] {
    return this.#texts.get(REVOKED_PASSWORDS)?.split(' ') ?? [];
  }

  /** Ignores malformed text, which another shard could have sent. */
  #editsOf(name: string): readonly PastEdit[] {
    const edits = parseJson(this.#texts.get(EDITS_PREFIX + name) ?? '[]');
    if (!Array.isArray(edits)) return [];
    return edits.slice(-EDITS_MAX).filter((edit) => Array.isArray(edit) && isCount(edit[1]));
  }
}
