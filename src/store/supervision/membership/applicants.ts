// Handles applicants: empty non-members that list members of this cluster as their peers, typically
// because a shared peer list lacks an entry. An applicant is added automatically if it proves the
// cluster secret, or if all nodes are on this machine and there is no data yet. Once any member has
// been removed, only the operator can add applicants, since one might be the removed node.

import { formatEndpoint, isLoopback } from '../../../config/endpoint.js';
import { parseNodeId } from '../../../config/peers.js';
import { InvalidValue } from '../../../config/problem.js';
import { type HandshakeRefusal, type Hello, refusalOf } from '../../peer/handshake.js';
import type { MemberAddress } from '../../peer/links.js';
import { allMembers } from '../../raft/membership.js';
import type { GroupStatus } from '../../replica/group.js';
import type { SupervisionContext } from '../context.js';
import type { Administration } from './administration.js';
import { parseAddress, parseMembers } from './member-addresses.js';
import type { Members } from './members.js';

export interface ApplicantsDeps extends SupervisionContext {
  readonly administration: Pick<Administration, 'run'>;
  readonly members: Members;
}

/** Refused nodes redial twice per second, so an applicant that is silent this long has stopped. */
const APPLICANT_TTL_MS = 5000;
const ADD_INTERVAL_MS = 1000;
const APPLICANTS_MAX = 16;

interface Applicant extends MemberAddress {
  /** When the applicant last connected, in monotonic ms. */
  readonly at: number;
}

export class Applicants {
  readonly #deps: ApplicantsDeps;
  /** Applicants that the operator has to add, by id. */
  readonly #awaitingOperator = new Map<string, Applicant>();
  #isAdding = false;
  #nextAddAt = 0;

  constructor(deps: ApplicantsDeps) {
    this.#deps = deps;
  }

  /** The nodes that wait for the operator. */
  get waiting(): GroupStatus['applicants'] {
    const { clock, core } = this.#deps;
    const since = clock.monotonic() - APPLICANT_TTL_MS;
    const members = allMembers(core.membership);
    return [...this.#awaitingOperator.values()]
      .filter(({ id, at }) => at > since && !members.includes(id))
      .map((member) => ({ id: member.id, address: formatEndpoint(member) }));
  }

  /**
   * Called when a non-member is refused. Returns a replacement refusal if the node is about to be
   * added, otherwise null.
   */
  refused(hello: Hello): HandshakeRefusal | null {
    const { core, nodeId, clock } = this.#deps;
    const members = allMembers(core.membership);
    const applicant = applicantOf(hello);
    if (applicant === null || hello.to !== nodeId || members.includes(applicant.id)) return null;
    const peers = (parseMembers(hello.members) ?? []).map(({ id }) => id);
    const isOurs = peers.every((id) => id === applicant.id || members.includes(id));
    if (!isOurs || members.length === 1 || !this.#mayJoin(hello, applicant)) {
      this.#awaitingOperator.delete(applicant.id);
      if (this.#awaitingOperator.size < APPLICANTS_MAX) {
        this.#awaitingOperator.set(applicant.id, { ...applicant, at: clock.monotonic() });
      }
      return null;
    }
    // An applicant that lists the leader as a peer contacts the leader directly.
    if (core.leader === nodeId || !peers.includes(core.leader)) void this.#add(applicant);
    return refusalOf(`${applicant.id} joins as soon as this cluster has a leader`, 'again');
  }

  #mayJoin({ trusted }: Hello, { host }: MemberAddress): boolean {
    const { core, replica, members } = this.#deps;
    if (core.membership.roster.removed.length > 0) return false;
    if (trusted) return true;
    const hosts = allMembers(core.membership).map((id) => members.endpointOf(id)?.host ?? '');
    return [host, ...hosts].every(isLoopback) && !replica.hasData;
  }

  async #add({ id, host, port }: MemberAddress): Promise<void> {
    const { core, clock, administration, logger } = this.#deps;
    if (this.#isAdding || core.leader === '' || clock.monotonic() < this.#nextAddAt) return;
    this.#isAdding = true;
    const address = formatEndpoint({ host, port });
    const role = core.membership.roster.replication === undefined ? [] : ['spare'];
    const { outcome, text } = await administration.run(['addpeer', id, address, ...role]);
    this.#isAdding = false;
    this.#nextAddAt = clock.monotonic() + ADD_INTERVAL_MS;
    if (outcome === 'done') {
      logger.info('Adding a node that is missing from the peer list', { node: id, address });
    } else
      logger.warn('Cannot yet add a node that is missing from the peer list', { reason: text });
  }
}

/** Null if the node is in a cluster, has data, or has an invalid ID or address. */
function applicantOf({ nodeId, raftAddress, standing, clusterId }: Hello): MemberAddress | null {
  if (standing !== 'new' || clusterId !== '' || parseNodeId(nodeId) instanceof InvalidValue)
    return null;
  return parseAddress(nodeId, raftAddress);
}
