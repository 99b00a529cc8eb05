// Greylisting defers the first message of an unknown client, since most spam is never retried.
//
//   <ns>grey:{network}                the network has retried; all its mail passes
//   <ns>grey:{network}:<hash>         time of the first attempt of a sender and recipient
//   <ns>grey:{domain}:<hash>          the same for a pool of servers with one confirmed domain
//   <ns>grey:{domain}:<hash>:passed   the pool has retried; only this sender and recipient pass

import { hash } from 'node:crypto';
import { canonicalIp, clientNetwork } from '../../base/addresses/ip-address.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import { script } from '../../client/jobs/lua.js';
import { registeredDomain } from '../address/registered-domain.js';
import { stableSender } from '../address/tags.js';
import * as lua from '../lua/texts.js';
import { SmtpReply } from '../smtp-reply.js';
import type { GreylistExemptions } from './greylist-exemptions.js';

const RETRY_WITHIN_MS = 2 * 86_400_000;
const PASSED_TTL_MS = 35 * 86_400_000;
const IPV6_PREFIX = 64;

const greylistScript = script('greylist', lua.greylist);

export interface GreylistRequest {
  readonly client: string;
  /** Forward-confirmed; empty if the client has no such name. */
  readonly clientName: string;
  readonly sender: string;
  readonly recipient: string;
}

interface GreylistSettings {
  readonly namespace: string;
  readonly greylistMs: number;
}

export class Greylist {
  readonly #store: StoreCalls;
  readonly #settings: GreylistSettings;
  readonly #exemptions: GreylistExemptions;

  constructor(store: StoreCalls, settings: GreylistSettings, exemptions: GreylistExemptions) {
    this.#store = store;
    this.#settings = settings;
    this.#exemptions = exemptions;
  }

  get isEnabled(): boolean {
    return this.#settings.greylistMs > 0;
  }

  /** Null if the mail passes. Rejects if the store does not answer. */
  async refusal(envelope: GreylistRequest): Promise<SmtpReply | null> {
    const { client, clientName, recipient } = envelope;
    if (!this.isEnabled || this.#exemptions.covers(client, clientName, recipient)) return null;
    const leftMs = await this.#waitMs(envelope);
    if (leftMs === 0) return null;
    const text = `4.7.1 ${canonicalIp(client)} is not known yet, try again in ${Math.ceil(leftMs / 1_000)} s`;
    return new SmtpReply(450, text);
  }

  async #waitMs({ client, clientName, sender, recipient }: GreylistRequest): Promise<number> {
    const prefix = `${this.#settings.namespace}grey:`;
    const network = `${prefix}{${clientNetwork(client, IPV6_PREFIX).replace(/\.\d+$/, '.0')}}`;
    const pair = hashAddressPair(stableSender(sender.toLowerCase()), recipient);
    const networkMs = await this.#recordAttempt([network, `${network}:${pair}`]);
    const domain = networkMs === 0 ? null : registeredDomain(clientName);
    if (domain === null) return networkMs;
    // A separate call, since these keys are in another slot.
    const pool = `${prefix}{${domain}}:${pair}`;
    return Math.min(networkMs, await this.#recordAttempt([`${pool}:passed`, pool]));
  }

  async #recordAttempt(keys: readonly string[]): Promise<number> {
    const { greylistMs } = this.#settings;
    const args = [greylistMs, RETRY_WITHIN_MS, PASSED_TTL_MS];
    return Number(await this.#store.script(greylistScript, keys, args));
  }
}

function hashAddressPair(sender: string, recipient: string): string {
  return hash('sha256', `${sender}\n${recipient}`.toLowerCase(), 'base64url');
}
