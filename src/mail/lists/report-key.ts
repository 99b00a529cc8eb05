// The key of report tokens, which all mail nodes share through the store. It is sealed with
// lists.secret while all running nodes can open it. Otherwise the store has it in plain text, for
// the nodes without that secret. Sealing does not change the key.
//
// A node that cannot open the sealed key creates one of its own. The others then give it theirs,
// and keep accepting the tokens of both.

import type { ClusterNode } from '../../client/coordination/view.js';
import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import { type MailKeys, mailKeys } from '../keys.js';
import * as lua from '../lua/texts.js';
import { listFactsOf } from './followers.js';
import { type Sealer, secretIdOf } from './sealing.js';
import { HEX_KEY, offerKey, SHARED_KEY_BYTES } from './shared-key.js';

const KEYS_MAX = 4;
const ATTEMPTS_MAX = 5;
/** Copies under other secrets are kept, so that a node with a wrong secret destroys nothing. */
const FOREIGN_COPIES_MAX = 4;

const sealReportKey = script('seal_report_key', lua.sealReportKey);

interface StoredKeys {
  /** The two values as they were read; empty if missing. */
  readonly plain: string;
  readonly sealed: string;
  /** The keys in `sealed` that this node can open, the current one first. */
  readonly opened: readonly string[];
}

export class ReportKey {
  readonly #store: JobStore;
  readonly #names: MailKeys;
  readonly #entropy: Entropy;
  /** In hex. The first one is for new tokens. */
  #keys: readonly string[] = [];
  #wasSealed = false;

  constructor(store: JobStore, namespace: string, entropy: Entropy) {
    this.#store = store;
    this.#names = mailKeys(namespace);
    this.#entropy = entropy;
  }

  /** The key for new tokens, and then the others that are accepted. Empty before refresh(). */
  get all(): readonly Buffer[] {
    return this.#keys.map((key) => Buffer.from(key, 'hex'));
  }

  /** Reads the key, and creates, seals or unseals it. `nodes` is empty until they are known. */
  async refresh(sealer: Sealer | null, nodes: readonly ClusterNode[]): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const stored = await this.#read(sealer);
      if (sealer === null || !canAllOpen(sealer, nodes)) return this.#sharePlain(stored);
      const awaitsNodes = nodes.length === 0 && HEX_KEY.test(stored.plain);
      if (awaitsNodes) return this.#use([stored.plain, ...stored.opened], false);
      if (await this.#shareSealed(sealer, stored)) return;
    }
    throw new Error('it keeps changing in the store');
  }

  async #read(sealer: Sealer | null): Promise<StoredKeys> {
    const { reportKey, sealedReportKey } = this.#names;
    const reply = await this.#store.command('mget', reportKey, sealedReportKey);
    const [plain = '', sealed = ''] = (reply as (string | null)[]).map((text) => text ?? '');
    const open = (copy: string): string[] => sealer?.open(sealedReportKey, copy)?.split(' ') ?? [];
    return { plain, sealed, opened: [...new Set(copiesIn(sealed).flatMap(open))] };
  }

  async #sharePlain({ plain, opened }: StoredKeys): Promise<void> {
    const { reportKey } = this.#names;
    const own = this.#keys[0] ?? opened[0] ?? this.#newKey();
    let shared = own;
    if (plain !== own) {
      // The plain key is then that of a node that has just started, and few tokens have it.
      if (this.#wasSealed) await this.#store.command('set', reportKey, own);
      else shared = await offerKey(this.#store, reportKey, own);
    }
    this.#use([shared, ...opened], false);
  }

  /** False if another node has changed the stored keys meanwhile. */
  async #shareSealed(sealer: Sealer, { plain, sealed, opened }: StoredKeys): Promise<boolean> {
    const { reportKey, sealedReportKey } = this.#names;
    const own = this.#keys.slice(0, 1);
    const ids = copiesIn(sealed).map(secretIdOf);
    const isComplete =
      opened.length > 0 &&
      own.every((key) => opened.includes(key)) &&
      sealer.ids.every((id) => ids.includes(id));
    if (plain === '' && isComplete) {
      this.#use(opened, true);
      return true;
    }
    const known = [...own, plain, ...opened, ...this.#keys].filter((key) => HEX_KEY.test(key));
    const keys = known.length > 0 ? [...new Set(known)].slice(0, KEYS_MAX) : [this.#newKey()];
    const foreign = copiesIn(sealed).filter((copy) => !sealer.ids.includes(secretIdOf(copy)));
    const copies = [
      ...sealer.ids.map((id) => sealer.seal(sealedReportKey, keys.join(' '), id)),
      ...foreign.slice(0, FOREIGN_COPIES_MAX),
    ];
    const args = [plain, sealed, copies.join(' ')];
    if ((await this.#store.script(sealReportKey, [reportKey, sealedReportKey], args)) !== 1)
      return false;
    this.#use(keys, true);
    return true;
  }

  #use(keys: readonly string[], isSealed: boolean): void {
    this.#keys = [...new Set(keys)];
    this.#wasSealed = isSealed;
  }

  #newKey(): string {
    return this.#entropy.bytes(SHARED_KEY_BYTES).toString('hex');
  }
}

/** The sealed value has one copy of the keys for each secret. */
function copiesIn(sealed: string): string[] {
  return sealed === '' ? [] : sealed.split(' ');
}

function canAllOpen({ ids }: Sealer, nodes: readonly ClusterNode[]): boolean {
  const running = nodes.filter(({ isRunning }) => isRunning);
  const facts = running.flatMap((node) => listFactsOf(node) ?? []);
  return ids.some((id) => facts.every((each) => each.secrets.includes(id)));
}
