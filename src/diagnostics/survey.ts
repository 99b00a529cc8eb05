// Collects the state of one shard's members: each member's own INFO, and the most reliable member
// list. That is the list of the leader with the highest term, because a deposed leader may not know
// of its successor yet, and only a leader knows the lag of the members.

import { reasonOf } from '../base/errors.js';
import type { Clock } from '../platform/time/clock.js';
import { infoOf, type MemberView, numberIn, peerFields } from './cluster-view.js';
import { type Detachment, detachmentOf } from './failures.js';
import { isLeader, listedMember, storeViewOf, withInfo } from './member-views.js';

/** Rejects if the member fails, or does not reply within REPLY_TIMEOUT_MS. */
type Ask = (command: string, ...args: readonly string[]) => Promise<unknown>;

/** A member that takes longer is reported as unreachable. */
export const REPLY_TIMEOUT_MS = 2_000;

/** A leader can look detached in these ways from a node that has lost its link to the leader. */
const LINK_FAULTS: readonly Detachment[] = ['partitioned', 'unresponsive'];

export interface MemberAccess {
  readonly clock: Clock;
  /** Connects before it calls `work`, so that connecting does not distort the clock offset. */
  readonly visit: <T>(member: MemberView, work: (ask: Ask) => Promise<T>) => Promise<T>;
  /** The sections of INFO, which must include `raft`. By default, those of a plain INFO. */
  readonly sections?: readonly string[];
}

/** The fields of each line of RAFT.LISTPEERS. */
type PeerList = readonly Record<string, string>[];

/** One node's member list, or only the members' IDs if `visit` can find a member by its ID. */
type KnownMembers = { readonly peers: PeerList } | { readonly ids: readonly string[] };

/** Never rejects. Members that hang cost one timeout together, because each is polled only once. */
export async function survey(access: MemberAccess, known: KnownMembers): Promise<MemberView[]> {
  const { clock, visit, sections = [] } = access;
  const hasList = 'peers' in known;
  const polls = new Map<string, ReturnType<typeof readInfo>>();
  const readInfo = (member: MemberView) =>
    visit(member, async (ask) => {
      const sentAt = clock.now();
      return { info: infoOf(await ask('INFO', ...sections)), sentAt, receivedAt: clock.now() };
    });
  const poll = (member: MemberView): Promise<MemberView> =>
    polls
      .getOrInsertComputed(hasList ? member.address : member.id, () => readInfo(member))
      .then(
        ({ info, sentAt, receivedAt }) => withInfo(member, info, sentAt, receivedAt),
        (error: unknown) => ({ ...member, problem: reasonOf(error) }),
      );
  const pollAll = (peers: PeerList) => Promise.all(peers.map(listedMember).map(poll));

  const peers: PeerList = hasList
    ? known.peers
    : known.ids.map((id) => ({ id, role: 'voter', match: '0' }));
  const members = await pollAll(peers);
  const author = peers.find(({ state }) => state === 'self')?.id;
  const answering = members.filter(({ info }) => info !== null);
  answering.sort((a, b) => termOf(b) - termOf(a));
  const leaders = answering.filter((member) => mayLead(member, members));
  let problem = '';
  for (const source of hasList ? leaders : new Set([...leaders, ...answering])) {
    if (source.id === author) break;
    try {
      const lines = (await visit(source, (ask) => ask('RAFT.LISTPEERS'))) as readonly unknown[];
      return await pollAll(lines.map(String).map(peerFields));
    } catch (error) {
      problem = reasonOf(error);
    }
  }
  if (hasList) return members;
  // Without a list, the roles and links are unknown, so the checks would misjudge the quorum.
  return members.map((member) => (member.info ? { ...member, info: null, problem } : member));
}

/** A leader of another cluster or timeline is not this shard's leader, whatever its term. */
function mayLead(member: MemberView, members: readonly MemberView[]): boolean {
  const detachment = detachmentOf(member, members);
  if (!isLeader(member) || (detachment && !LINK_FAULTS.includes(detachment))) return false;
  const { leader, term } = storeViewOf(members, 0);
  return leader === '' || termOf(member) >= term;
}

function termOf({ info }: MemberView): number {
  return numberIn(info, 'raft_term');
}
