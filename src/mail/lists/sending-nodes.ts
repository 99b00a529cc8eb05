// The mail nodes with their authenticated sending profiles.

import { escapeControls } from '../../base/visible-text.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import { listFactsOf } from './followers.js';
import { isProven } from './profile-proof.js';
import type { SealedStore } from './sealed-store.js';
import { addressesFor, readSendingProfile, type SendingProfile } from './sending-profile.js';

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
      const profile = isTrusted ? await readSendingProfile(store, namespace, facts.profile) : null;
      return { id: escapeControls(node.id), hasSecret: Boolean(facts?.secrets.length), profile };
    }),
  );
}

/** The known addresses from which the nodes deliver a domain's mail directly. */
export function publicAddresses(nodes: readonly SendingNode[], domain: string): string[] {
  const all = nodes.flatMap(({ profile }) => (profile ? addressesFor(profile, domain) : []));
  return [...new Set(all.map(({ address }) => address))].filter(Boolean);
}
