// The TLS requirements that a recipient domain publishes through DANE and MTA-STS. If a domain
// publishes both, both are enforced.

import type { TLSSocket } from 'node:tls';
import type { Logger } from '../../../observe/logger.js';
import type { Clock } from '../../../platform/time/clock.js';
import { UNANSWERED } from '../replies/refusal.js';
import { SendError } from '../replies/send-error.js';
import { type Dane, matchesTlsa } from './dane.js';
import { type MtaSts, policyAllowsHost } from './mta-sts.js';
import type { MxHost } from './mx-lookup.js';

export interface TlsRequirement {
  /** Plaintext delivery is forbidden. */
  readonly isRequired: boolean;
  /** The certificate must match the server's name and chain to a trusted CA. */
  readonly isValid: boolean;
  /** TLSA records authenticate the certificate, regardless of its CA. */
  readonly hasTlsa: boolean;
  /** Describes a policy violation. Null if there is none, or the policy is in testing mode. */
  readonly problemOf: (tls: TLSSocket | null) => string | null;
  /** Appended to error messages. */
  readonly hint: string;
  /** The name for SNI under DANE, which may be the target of a CNAME. */
  readonly serverName?: string | undefined;
}

export const NO_TLS_REQUIREMENT: TlsRequirement = {
  isRequired: false,
  isValid: false,
  hasTlsa: false,
  problemOf: () => null,
  hint: '',
};

export interface PublishedTlsOptions {
  readonly dane: Pick<Dane, 'recordsOf'>;
  readonly mtaSts: Pick<MtaSts, 'policyOf'>;
  readonly clock: Clock;
  readonly log: Logger;
}

export class PublishedTls {
  readonly #options: PublishedTlsOptions;

  constructor(options: PublishedTlsOptions) {
    this.#options = options;
  }

  /** Rejects with SendError if the server may not be used. */
  async demandOf(domain: string, server: MxHost): Promise<TlsRequirement> {
    const { dane, mtaSts, clock } = this.#options;
    const [tlsa, policy] = await Promise.all([
      dane.recordsOf(domain, server),
      mtaSts.policyOf(domain),
    ]);
    const isKnown =
      policy === null || policy.mode === 'none' || policyAllowsHost(policy, server.name);
    const unlisted = `the MTA-STS policy of ${domain} does not list this server`;
    const isEnforced = policy?.mode === 'enforce';
    if (isEnforced && !isKnown) {
      throw new SendError(UNANSWERED, `4.7.0 ${server.name}: ${unlisted}`, server.name);
    }
    const isRequired = tlsa !== null || isEnforced;
    const problemOf = (tls: TLSSocket | null): string | null => {
      if (policy?.mode === 'testing') {
        const reason = isKnown ? tlsProblemOf(tls) : unlisted;
        if (reason !== null) this.#logViolation(domain, server, reason);
      }
      if (tlsa === null) return null;
      const certificate = tls?.getPeerX509Certificate();
      const names = [tlsa.baseDomain, server.name, domain];
      return certificate && matchesTlsa(certificate, tlsa.records, names, clock.now())
        ? null
        : 'its certificate does not match its TLSA records (DANE)';
    };
    const rule = `${domain} requires TLS by ${tlsa === null ? 'MTA-STS' : 'DANE'}`;
    const hint = isRequired ? ` (${rule}; a rule in next_hop.tls_rules takes precedence)` : '';
    return {
      isRequired,
      isValid: isEnforced,
      hasTlsa: tlsa !== null,
      problemOf,
      hint,
      serverName: tlsa?.baseDomain,
    };
  }

  #logViolation(domain: string, { name }: MxHost, reason: string): void {
    const what = 'Server violates an MTA-STS policy in testing mode';
    this.#options.log.warn(what, { domain, server: name, reason });
  }
}

function tlsProblemOf(tls: TLSSocket | null): string | null {
  if (tls === null) return 'it has no TLS';
  return tls.authorized ? null : String(tls.authorizationError);
}
