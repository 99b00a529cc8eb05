// Streams a member's snapshot and log through the BACKUP command.

import { parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import type { MemberView } from '../../diagnostics/cluster-view.js';
import type { CopiedSegment, CopyMetadata, DataCopy } from '../../store/backup/copy.js';
import type { LogPosition } from '../../store/backup/moment.js';
import { CliError } from '../frame/errors.js';
import { NodeClient } from '../frame/node-client.js';
import { fieldsOf } from '../frame/replies.js';
import type { CliSession } from '../frame/session.js';
import { lookAtMembers } from '../monitoring/cluster-watch.js';

const CONNECT_TIMEOUT_MS = 5_000;

export interface RemoteCopy extends DataCopy {
  /** True if the copy comes from the leader because no follower was reachable. */
  readonly isOfLeader: boolean;
  /** True if a leader confirmed that the copy includes every acknowledged write. */
  readonly isCurrent: boolean;
  /** The members' `backup_recipients`. */
  readonly recipients: readonly string[];
  /** The member's `backup_clear_text`. */
  readonly allowsClearText: boolean;
}

/** Starts a copy, from a follower if one is reachable. */
export async function remoteCopy(session: CliSession): Promise<RemoteCopy> {
  const sections = ['server', 'persistence', 'replication', 'raft'];
  const { members, leader } = await lookAtMembers(session, sections);
  // A disconnected member may be stale, or hold the data of another cluster or timeline.
  const [member] = members
    .filter(({ info, isConnected }) => info !== null && isConnected)
    .sort(byBackupPreference);
  if (member === undefined) throw new CliError('no member is reachable at its client address');
  const at = parseEndpoint(member.address, false);
  if (at instanceof InvalidValue) throw new CliError(`the address of ${member.id} is not known`);
  const client = new NodeClient(at, session.access, CONNECT_TIMEOUT_MS);
  try {
    await client.connect();
    const facts = await beginBackup(client, () =>
      session.progress(`${member.id} is taking a snapshot first`),
    );
    const isOfLeader = members.length > 1 && member.id === leader;
    // One member that encrypts is enough: the others may not have been restarted yet.
    const keys = [member, ...members].map(({ info }) => info?.get('backup_recipients'));
    const recipients = keys.find(Boolean)?.split(',') ?? [];
    const isCurrent = facts.current === 1;
    const allowsClearText = member.info?.get('backup_clear_text') === '1';
    return { ...streamingCopy(client, facts), isOfLeader, isCurrent, recipients, allowsClearText };
  } catch (error) {
    client.close();
    throw error;
  }
}

/** Sorts followers by increasing lag, with the leader last. */
function byBackupPreference(a: MemberView, b: MemberView): number {
  const [first, second] = [a, b].map(({ role, lag }) =>
    role === 'leader' ? Number.MAX_VALUE : (lag ?? Number.MAX_SAFE_INTEGER),
  );
  return first! - second!;
}

type BeginReply = CopyMetadata & { readonly current: number };

async function beginBackup(client: NodeClient, wait: () => void): Promise<BeginReply> {
  for (;;) {
    const reply = await client.ask(['BACKUP', 'BEGIN']);
    if (reply !== null) return fieldsOf(reply) as unknown as BeginReply;
    wait();
  }
}

function streamingCopy(client: NodeClient, { current: _, ...facts }: BeginReply): DataCopy {
  return {
    facts,
    async *snapshot() {
      const ask = (): Promise<Buffer | null> => {
        const reply = client.askBytes(['BACKUP', 'SNAPSHOT']);
        // Avoid an unhandled rejection if the consumer stops early.
        reply.catch(() => {});
        return reply;
      };
      // Prefetch the next chunk while the current chunk is stored.
      let next = ask();
      for (let chunk = await next; chunk !== null; chunk = await next) {
        next = ask();
        yield chunk;
      }
    },
    end: facts.through,
    async log({ index: after, term: afterTerm }: LogPosition): Promise<CopiedSegment> {
      const reply: unknown = await client.askBytes(['BACKUP', 'LOG', after, afterTerm]);
      const [first, index, term, time, bytes] = reply as [number, number, number, number, Buffer];
      return { first, index, term, time, bytes };
    },
    close: () => client.close(),
  };
}
