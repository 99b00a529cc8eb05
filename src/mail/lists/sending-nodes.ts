// The mail nodes with their authenticated sending profiles.

import { escapeControls } from '../../base/text/visible-text.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import { foldCase } from '../access/auth.js';
import { returnDomainOf } from '../address/return-path.js';
import { listFactsOf } from './followers.js';
import { isProven } from './profile-proof.js';
import type { SealedStore } from './sealed-store.js';
import {
  addressesFor,
  addressesOfSenders,
  type LoginSenders,
  readSendingProfile,
  type SendingAddress,
  type SendingProfile,
} from './sending-profile.js';
import { ListSummaries } from './summaries.js';

interface NodeSource {
  readonly store: JobStore;
  readonly namespace: string;
  readonly nodes: readonly ClusterNode[];
  /** Null without the secret. Profiles are then accepted without proof. */
  readonly sealed: SealedStore | null;
}

export interface SendingNode {
  readonly id: string;
  readonly hasSecret: boolean;
  /** Null if the node has not published or authenticated it. */
  readonly profile: SendingProfile | null;
}

export function sendingNodes(
  { store, namespace, nodes, sealed }: NodeSource,
  now: number,
): Promise<SendingNode[]> {
  return Promise.all(
    nodes.map(async (node) => {
      const facts = listFactsOf(node);
      const isTrusted =
        facts !== null &&
        (sealed === null ||
          isProven(sealed.sealer, [namespace, node.id, facts.profile], facts.proof, now));
      const read = isTrusted ? await readSendingProfile(store, namespace, facts.profile) : null;
      const profile = read && (await withStoredSenders(read, new ListSummaries(store, namespace)));
      return { id: escapeControls(node.id), hasSecret: Boolean(facts?.secrets.length), profile };
    }),
  );
}

/** One customer's pool or return path does not concern the DNS records of the others. */
async function withStoredSenders(
  profile: SendingProfile,
  summaries: ListSummaries,
): Promise<SendingProfile> {
  async function completed<T extends LoginSenders>(logins: readonly T[]): Promise<T[]> {
    const stored = await summaries.loginsNamed(logins.map(({ login }) => foldCase(login)));
    return logins.map((one, at) =>
      one.senders.length > 0 ? one : { ...one, senders: stored[at]?.senders ?? [] },
    );
  }
  const { loginRoutes, returns } = profile;
  return {
    ...profile,
    ...(loginRoutes && { loginRoutes: await completed(loginRoutes) }),
    ...(returns?.logins && { returns: { ...returns, logins: await completed(returns.logins) } }),
  };
}

/**
 * The addresses from which a node delivers mail with this domain in the envelope. Mail keeps its
 * route when it gets a return path, from whichever node has accepted it.
 */
export function envelopeAddresses(
  nodes: readonly SendingNode[],
  profile: SendingProfile,
  domain: string,
): SendingAddress[] {
  const returns = nodes
    .map((node) => node.profile?.returns)
    .find((each) => each?.setsPath && each.domains.includes(domain));
  const own = addressesFor(profile, domain);
  if (returns === undefined) return own;
  const getsPath = (sender: string): boolean => returnDomainOf(returns.domains, sender) === domain;
  return [...own, ...addressesOfSenders(profile, getsPath)];
}

/** The known addresses from which the nodes deliver a domain's mail directly. */
export function publicAddresses(nodes: readonly SendingNode[], domain: string): string[] {
  const all = nodes.flatMap(({ profile }) =>
    profile ? envelopeAddresses(nodes, profile, domain) : [],
  );
  return [...new Set(all.map(({ address }) => address))].filter(Boolean);
}
