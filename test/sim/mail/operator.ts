// An operator, who uses the classes behind helios-cli over a link of their own.

import { reasonOf } from '../../../src/base/errors.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import type { Finding } from '../../../src/diagnostics/findings.js';
import { SlotStore } from '../../../src/mail/deliver/scheduling/slot-store.js';
import { MAIL_CHECKS } from '../../../src/mail/diagnostics/checks.js';
import { type LoginRecord, loginWithoutPassword } from '../../../src/mail/lists/login-record.js';
import { SealedStore } from '../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../src/mail/lists/sealing.js';
import { SETTINGS_NAME } from '../../../src/mail/lists/settings-record.js';
import { SuppressionStore } from '../../../src/mail/lists/suppression-store.js';
import type { MailEntry, MailState } from '../../../src/mail/queue/mail-entry.js';
import {
  MAIL_STATES,
  type MailChange,
  QueueControl,
} from '../../../src/mail/queue/queue-control.js';
import { budgetField } from '../../../src/mail/queue/warm-up-budgets.js';
import { parseSharedSettings } from '../../../src/mail/settings/shared-settings.js';
import type { SimLoop } from '../runtime/loop.js';
import { SimProcess } from '../runtime/process.js';
import type { SimStore } from '../runtime/store.js';
import { StoreLink } from '../runtime/store-link.js';
import type { Ledger, OperatorAction } from './ledger.js';
import { LIST_SECRET, NAMESPACE, type SettingSections } from './settings.js';

export class Operator {
  readonly link: StoreLink;
  readonly queue: QueueControl;
  readonly #process: SimProcess;
  readonly #ledger: Ledger;
  readonly #store: RedisJobStore;
  readonly #suppressions: SuppressionStore;
  readonly #sealed: SealedStore;
  #revisions = 0;

  constructor(loop: SimLoop, store: SimStore, ledger: Ledger) {
    const process = new SimProcess(loop, 'operator');
    this.link = new StoreLink(store, process);
    this.#process = process;
    this.#ledger = ledger;
    const client = this.link.client({ socketTimeout: 2_000, connectTimeout: 1_000 });
    this.#store = new RedisJobStore(client, process, process.entropy);
    this.queue = new QueueControl(this.#store, NAMESPACE, process);
    this.#suppressions = new SuppressionStore(this.#store, NAMESPACE, () => process.now());
    this.#sealed = new SealedStore(this.#store, NAMESPACE, new Sealer([LIST_SECRET]));
  }

  async list(states: readonly MailState[] = MAIL_STATES): Promise<readonly MailEntry[]> {
    return (await this.queue.list({ states }, 10_000)).messages;
  }

  /** Like the other changes, resolves with false if it had no effect or the store failed. */
  change(what: MailChange, id: string): Promise<boolean> {
    return this.#act(what, id, async () => (await this.queue.change(what, [id]))[0]!);
  }

  /** Deletes a message as the purge of a login does, even while it is being delivered. */
  erase(id: string): Promise<boolean> {
    return this.#act('delete', id, async () => (await this.queue.erase([id]))[0]!);
  }

  /** Records that the owner of the address has opted out. */
  suppress(address: string): Promise<boolean> {
    const addedAt = this.#process.now();
    const entry = { address, source: 'manual', addedAt, expiresAt: null, reason: '' } as const;
    return this.#act(
      'suppress',
      address,
      async () => !(await this.#suppressions.add([entry])).isFull,
    );
  }

  disableLogin(name: string): Promise<boolean> {
    const disable = (login: LoginRecord | null) => ({
      ...(login ?? loginWithoutPassword(name)),
      isDisabled: true,
    });
    return this.#act('disable', name, () => this.#sealed.update('login', name, disable));
  }

  /** The logins are in the nodes' files, so the record has nothing but the webhook. */
  async setWebhook(name: string): Promise<void> {
    const since = Math.floor(this.#process.now());
    const webhook = { url: `https://app.test/logins/${name}`, key: 'A'.repeat(32), since };
    await this.#sealed.update('login', name, () => ({ ...loginWithoutPassword(name), webhook }));
  }

  /** Leaves it to the nodes to hold the mail, as if all of it had been in delivery. */
  disableAndHold(name: string): Promise<boolean> {
    const record = { ...loginWithoutPassword(name), isDisabled: true, holdsMail: true };
    const write = () => this.#sealed.update('login', name, () => record);
    return this.#act('disable and hold', name, write);
  }

  enableLogin(name: string): Promise<boolean> {
    return this.#act('enable', name, () => this.#sealed.update('login', name, () => null));
  }

  setBudget(address: string, provider: string, recipients: number): Promise<boolean> {
    const slots = new SlotStore(this.#store, NAMESPACE, this.#process, {});
    const field = budgetField(address, provider);
    return this.#act('set budget', address, () => slots.overrideBudget(field, recipients));
  }

  /** Stores a revision of the shared settings. */
  applySettings(sections: SettingSections): Promise<boolean> {
    const { texts } = parseSharedSettings('shared.yaml', JSON.stringify(sections));
    this.#revisions += 1;
    const revisions = [{ number: this.#revisions, at: Math.floor(this.#process.now()), texts }];
    const write = () => this.#sealed.update('settings', SETTINGS_NAME, () => ({ revisions }));
    return this.#act('apply settings', `revision ${this.#revisions}`, write);
  }

  async suppressed(): Promise<string[]> {
    const addresses: string[] = [];
    for await (const page of this.#suppressions.scan({})) {
      addresses.push(...page.map(({ address }) => address));
    }
    return addresses;
  }

  /** The mail findings of `helios-cli doctor`. */
  async findings(): Promise<Finding[]> {
    const view = { leader: 'store', at: this.#process.now() };
    const found = await MAIL_CHECKS.findings(async () => this.#store, view, NAMESPACE);
    const text = found.map(findingText).join('; ');
    this.#process.loop.note('operator', `doctor: ${text || 'no findings'}`);
    return found;
  }

  /** The same, as `level: text`. */
  async doctor(): Promise<string[]> {
    return (await this.findings()).map(findingText);
  }

  async #act(
    what: OperatorAction['what'],
    target: string,
    change: () => Promise<boolean>,
  ): Promise<boolean> {
    const { loop } = this.#process;
    const action: OperatorAction = { what, target, from: loop.now, confirmedAt: Infinity };
    this.#ledger.actions.push(action);
    const result = await change().catch(reasonOf);
    const texts = { true: 'done', false: 'no effect' };
    const text = typeof result === 'string' ? result : texts[`${result}`];
    loop.note('operator', `${what} ${target}: ${text}`);
    if (result !== true) return false;
    action.confirmedAt = loop.now;
    this.#ledger.count(what);
    return true;
  }
}

function findingText({ level, what }: Finding): string {
  return `${level}: ${what}`;
}
