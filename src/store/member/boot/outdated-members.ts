// Keeps a node with data below FLOOR_LEVEL from starting beside members that cannot rise with it.
// Such a cluster must be stopped for the upgrade, and until then the old program must be able to
// start on this data again. Members that do not answer count as stopped.

import { OperationalError } from '../../../base/errors.js';
import { BASE_LEVEL, FLOOR_LEVEL, FLOOR_VERSION } from '../../../base/feature-levels.js';
import type { Clock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import { Dialer } from '../../peer/dialer.js';
import { FrameDecoder, FrameKind } from '../../peer/frame.js';
import { encodeJson, type MemberIdentity, PROTOCOL_VERSION } from '../../peer/handshake.js';
import type { MemberAddress } from '../../peer/links.js';
import type { PeerNet } from '../../peer/peer-net.js';
import type { Platform } from '../../platform/platform.js';
import type { MemberOptions } from '../../replica/group-context.js';
import { FIRST_FORMAT, oldestFormatIn } from '../../storage/data-format.js';
import { AOF_DIRECTORY } from '../../storage/manifest.js';
import { SealFile } from '../../storage/stable-seal.js';
import { offeredLevel } from '../../supervision/membership/level-offer.js';
import { addressesOf, parseRoster } from '../../supervision/membership/member-addresses.js';
import { configuredMembers } from './settle-members.js';

/** A member that is shutting down keeps its port open for a few seconds. */
const SHUTDOWN_WAIT_MS = 15_000;
const RETRY_MS = 500;
const ANSWER_MS = 2000;

type MemberLevels = Pick<MemberIdentity, 'level' | 'maxLevel'>;
/** Resolves with null if the member does not answer. */
type LevelProbe = (member: MemberAddress) => Promise<MemberLevels | null>;

export interface OutdatedMembersDeps extends Pick<MemberOptions, 'config' | 'platform' | 'logger'> {
  readonly isCancelled: () => boolean;
}

/** Call before the directories are opened, because that converts the data of 0.1.0. */
export async function refuseFirstRelease(deps: OutdatedMembersDeps): Promise<void> {
  const { config, platform } = deps;
  const { disk } = platform;
  if ((await oldestFormatIn(disk, `${config.dataDir}/${AOF_DIRECTORY}`)) !== FIRST_FORMAT) return;
  const { newest } = await new SealFile(disk, config.raftDataDir).scan();
  const stored = addressesOf(parseRoster(newest?.state.membership ?? null));
  await awaitShutdown(deps, stored, (member) => probeFirstRelease(member, platform));
}

/** Call before this node listens or dials. `self` has the level of its data. */
export function refuseOutdatedMembers(
  deps: OutdatedMembersDeps,
  members: readonly MemberAddress[],
  self: MemberIdentity,
  net: PeerNet,
): Promise<void> {
  return awaitShutdown(deps, members, (member) => probe(member, self, net, deps.platform.clock));
}

/** Rejects with E_UPGRADE if an outdated member keeps running. */
async function awaitShutdown(
  { config, platform: { clock }, logger, isCancelled }: OutdatedMembersDeps,
  stored: readonly MemberAddress[],
  levelsOf: LevelProbe,
): Promise<void> {
  const others = [...stored, ...configuredMembers(config)].filter(
    ({ id }) => id !== config.raftNodeId,
  );
  const members = [...new Map(others.map((at) => [`${at.host} ${at.port}`, at])).values()];
  const deadline = clock.monotonic() + SHUTDOWN_WAIT_MS;
  for (let attempt = 1; !isCancelled(); attempt++) {
    const problem = await findProblem(members, levelsOf);
    if (problem === null) return;
    if (clock.monotonic() >= deadline) throw new OperationalError('E_UPGRADE', problem);
    if (attempt === 1) logger.warn('Cannot start beside the running members', { reason: problem });
    await pause(clock, RETRY_MS);
  }
}

async function findProblem(
  members: readonly MemberAddress[],
  levelsOf: LevelProbe,
): Promise<string | null> {
  const answers = await Promise.all(members.map(levelsOf));
  const idsBelowFloor = (levelOf: (levels: MemberLevels) => number): string => {
    const below = members.filter((_, at) => answers[at] && levelOf(answers[at]) < FLOOR_LEVEL);
    return [...new Set(below.map(({ id }) => id))].join(', ');
  };
  const unchanged = 'The previous program can still start on the data of this node.';
  const older = idsBelowFloor(({ level }) => level);
  if (older !== '') {
    return (
      `a version before ${FLOOR_VERSION} is running on ${older}, so a rolling upgrade is not possible: ` +
      `stop all members, then start them with the new version. ${unchanged}`
    );
  }
  const capped = idsBelowFloor((levels) => offeredLevel(levels.level, levels));
  if (capped === '') return null;
  return (
    `the upgrade to ${FLOOR_VERSION} is not final: remove max_feature_level on ${capped} and reload, or ` +
    `stop all members, then start them with the new version. ${unchanged}`
  );
}

/** A member answers an invitation to its own cluster with its identity, and changes nothing. */
function probe(
  { id, host, port }: MemberAddress,
  self: MemberIdentity,
  net: PeerNet,
  clock: Clock,
): Promise<MemberLevels | null> {
  return new Promise((resolve) => {
    const end = (levels: MemberLevels | null): void => {
      resolve(levels);
      dialer.close();
    };
    const dialer = new Dialer({
      target: { nodeId: id, host, port },
      kind: 'join',
      self: () => self,
      check: () => null,
      net,
      clock,
      events: {
        onUp: (member) => end(member.clusterId === self.clusterId ? member : null),
        onClosed: () => end(null),
      },
    });
  });
}

/** Only 0.1.0 has no TLS between members, so only it answers a plain hello with a refusal. */
function probeFirstRelease(
  member: MemberAddress,
  { net, clock }: Platform,
): Promise<MemberLevels | null> {
  return new Promise((resolve) => {
    const hello = encodeJson(FrameKind.hello, { version: PROTOCOL_VERSION });
    const connection = net.connect(member, () => connection.write(hello));
    const limit = clock.after(ANSWER_MS, () => connection.destroy());
    const decoder = new FrameDecoder((kind) => {
      if (kind === FrameKind.refuse) resolve({ level: BASE_LEVEL });
      connection.destroy();
    });
    connection.onData((chunk) => decoder.push(chunk));
    connection.onClose(() => {
      limit.cancel();
      resolve(null);
    });
  });
}
