// The profile `announcements`: one scripted episode for each rule by which a follower commits
// before its leader (src/store/raft/announcements.ts). The episodes drop chosen messages, because
// random faults rarely keep a commit from the leader for long.

import type { MemberComponents } from '../../../src/store/member/assemble.js';
import type { PeerMessage } from '../../../src/store/peer/raft-codec.js';
import { rosterMember, uuidOf, withMember } from '../../../src/store/raft/roster.js';
import { BaseRun } from './base-run.js';
import {
  type EpisodeContext,
  expect,
  failureOf,
  isServing,
  OK,
  ScriptedClient,
  until,
} from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses } from './node-config.js';
import { checkRoundTrips } from './round-trips.js';

type Roles = Readonly<Record<'leader' | 'follower' | 'third', SimHost>>;
type MessageFilter = (message: PeerMessage) => boolean;

/** Far longer than a write takes, and shorter than a disk stall. */
const WAIT_MS = 200;
/** Shorter than the election timeout, so that the member does not report it. */
const STALL_MS = 700;
const LAGGING = 'log This member is lagging; refusing clients until it has caught up';

const NOTHING: MessageFilter = () => false;
const ACKNOWLEDGEMENTS: MessageFilter = ({ type }) => type === 'appendResponse';
const APPENDS: MessageFilter = ({ type }) => type === 'append';

export class FollowerCommitsRun extends BaseRun {
  readonly #context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };
  readonly #tapped = new WeakSet<MemberComponents>();
  #hosts: readonly SimHost[] = [];
  #clusters = 0;
  #loses = NOTHING;
  /** The messages since the last call of #lose. */
  #sent: PeerMessage[] = [];
  #value = 0;

  protected async play(): Promise<void> {
    const failure = await failureOf(async () => {
      this.#newCluster(3);
      const { leader, follower } = await this.#settle();
      for (const host of [leader, follower]) await checkRoundTrips(this.#context, host);
      await this.#readsSeeTheReply(await this.#settle());
      await this.#askingVoterCommits(await this.#settle());
      await this.#followerMustSync(await this.#settle());
      await this.#laggingFollowerGetsNone(await this.#settle());
      await this.#stalledFollowerGetsNone(await this.#settle());
      await this.#announcedIndexIsLost(await this.#settle());
      await this.#leaderMustSync(await this.#settle());
      await this.#membershipShrinks(await this.#settle());
      this.#newCluster(5);
      await this.#expectNoAnnouncement(await this.#settle(), 'with five voters');
      this.#newCluster(3, true);
      await this.#expectNoAnnouncement(await this.#settle(), 'with lease reads');
    });
    if (failure !== '') this.fail(failure);
  }

  /** Only the follower knows of the commit, and the third member does not even have the entry. */
  async #readsSeeTheReply({ leader, follower, third }: Roles): Promise<void> {
    this.#lose((each) => ACKNOWLEDGEMENTS(each) || (APPENDS(each) && each.to === third.id));
    this.#expectAcknowledged(await this.#write(follower));
    const readers = [await this.#read(leader), await this.#read(third)];
    const { commitIndex } = componentsOf(leader).core;
    expect(
      commitIndex < componentsOf(follower).core.commitIndex,
      'the leader committed unacknowledged',
    );
    const leaks = this.#sent.some(
      (each) => 'commitIndex' in each && each.commitIndex > commitIndex,
    );
    expect(!leaks, 'an announced index was sent as a commit index');
    this.#lose(NOTHING);
    for (const reader of readers) await this.#expectValue(reader);
  }

  async #askingVoterCommits({ follower, third }: Roles): Promise<void> {
    this.#lose(ACKNOWLEDGEMENTS);
    this.#expectAcknowledged(await this.#write(follower));
    const reader = await this.#read(third);
    expect(reader.received.length > 0, 'a read at the third member waits for the leader to commit');
    await this.#expectValue(reader);
  }

  async #followerMustSync({ follower }: Roles): Promise<void> {
    this.#lose(ACKNOWLEDGEMENTS);
    this.#stall(follower, STALL_MS);
    await this.#write(follower);
    const { commitIndex, lastIndex } = componentsOf(follower).core;
    expect(this.#isAnnounced, 'a follower got no announcement');
    expect(commitIndex < lastIndex, 'a follower committed an entry before it had synced it');
  }

  async #leaderMustSync({ leader, follower }: Roles): Promise<void> {
    this.#lose(ACKNOWLEDGEMENTS);
    this.#stall(leader, STALL_MS);
    const writer = await this.#write(follower);
    expect(writer.received.length === 0, 'a follower replied before the leader had synced');
    await this.#announceAll(leader, follower, 'the UUID of another directory');
    expect(writer.received.length === 0, 'a follower used the announcement for another directory');
  }

  async #laggingFollowerGetsNone(roles: Roles): Promise<void> {
    const { leader, follower } = roles;
    componentsOf(leader).core.unreachable(follower.id);
    const loses: MessageFilter = (each) => APPENDS(each) && each.to === follower.id;
    await this.#expectNoAnnouncement(roles, 'to a lagging follower', loses);
  }

  async #stalledFollowerGetsNone({ leader, follower }: Roles): Promise<void> {
    this.#stall(follower, 3 * this.options.electionMs);
    this.#expectAcknowledged(await this.#write(leader));
    const isReported = (): boolean =>
      !componentsOf(leader).supervisor.health.fitnessOf(follower.id).acknowledges;
    await until(this.#context, 'a stalled disk is not reported', isReported);
    // The follower may refuse clients by now, so this entry stands in for one that it forwarded.
    this.#lose(ACKNOWLEDGEMENTS);
    const { core, writes } = componentsOf(leader);
    const { lastIndex } = core;
    writes.proposeEmpty('tick');
    expect(core.lastIndex > lastIndex, 'no entry was appended for a stalled follower');
    core.noteWritesOf(follower.id, core.lastIndex);
    await this.runFor(WAIT_MS, () => false);
    const isTold = this.#sent.some(({ type, to }) => type === 'announcement' && to === follower.id);
    expect(!isTold, 'the leader announced an entry to a stalled follower');
  }

  /** The leader announces entries that nobody receives, and crashes. */
  async #announcedIndexIsLost({ leader, follower, third }: Roles): Promise<void> {
    // A member probes its lag only after new entries, and then pauses.
    await this.#increaseLogUntilProbe(leader, third);
    await this.#connect(leader).call(`SET k ${++this.#value}`);
    await this.runFor(20, () => false);
    this.#lose(APPENDS);
    const { core, writes } = componentsOf(leader);
    for (let i = 0; i < 10; i++) writes.proposeEmpty('tick');
    for (const { id } of [follower, third]) core.noteWritesOf(id, core.lastIndex);
    await until(this.#context, 'no lag probe', () => this.#hasAsked(third));
    const reader = await this.#read(third);
    expect(this.#isAnnounced && reader.received.length === 0, 'a read ignores an announced index');
    const lagging = this.counts.get(LAGGING);
    leader.crash(false);
    this.count('fault leader crashed');
    this.#lose(NOTHING);
    await this.#expectValue(reader);
    await this.runFor(2000, () => false);
    expect(this.counts.get(LAGGING) === lagging, 'a member lags behind an index that was lost');
    const [successor, other] = leads(follower) ? [follower, third] : [third, follower];
    await this.#leaderMustSync({ leader: successor, follower: other, third: leader });
    await this.#oldEntriesStayUncommitted(successor, leader);
  }

  /** The former leader returns with its lost entries, and gets an announcement but no append. */
  async #oldEntriesStayUncommitted(leader: SimHost, former: SimHost): Promise<void> {
    this.#lose((each) => APPENDS(each) && each.to === former.id);
    await this.runFor(STALL_MS, () => false);
    former.start();
    const follows = (): boolean => former.active?.components?.core.leader === leader.id;
    await until(this.#context, 'the former leader does not follow', follows);
    const before = componentsOf(former).core.commitIndex;
    await this.#announceAll(leader, former);
    expect(
      componentsOf(former).core.commitIndex === before,
      'entries of an old term were committed',
    );
  }

  /** From three voters to two, and then to one that has not seen the last commit. */
  async #membershipShrinks(roles: Roles): Promise<void> {
    const { leader, follower, third } = roles;
    demote(leader, third);
    await this.#expectNoAnnouncement(roles, 'during a membership change', ACKNOWLEDGEMENTS);
    await this.#settle();
    this.#lose(ACKNOWLEDGEMENTS);
    this.#expectAcknowledged(await this.#write(follower));
    await this.#announceAll(leader, third);
    const { commitIndex } = componentsOf(leader).core;
    expect(componentsOf(third).core.commitIndex <= commitIndex, 'a learner counted its own log');
    this.#stall(leader, STALL_MS);
    demote(leader, follower);
    await this.#expectValue(await this.#read(leader));
    await this.#expectNoAnnouncement(await this.#settle(), 'to a learner');
  }

  async #expectNoAnnouncement({ follower }: Roles, when: string, loses = NOTHING): Promise<void> {
    // Without acknowledgements, no commit notification can come first.
    this.#lose((each) => loses(each) || (ACKNOWLEDGEMENTS(each) && each.from === follower.id));
    await this.#write(follower);
    const hasEntry = this.#sent.some((each) => each.type === 'append' && each.entries.length > 0);
    expect(hasEntry, `no entry was appended ${when}`);
    expect(!this.#isAnnounced, `the leader announced an entry ${when}`);
  }

  async #increaseLogUntilProbe(leader: SimHost, prober: SimHost): Promise<void> {
    await this.#connect(leader).call(`SET k ${++this.#value}`);
    this.#lose(NOTHING);
    componentsOf(leader).writes.proposeEmpty('tick');
    await until(this.#context, 'no lag probe', () => this.#hasAsked(prober));
  }

  /** Sends an announcement of the leader's whole log, which its core would not send. */
  async #announceAll(leader: SimHost, { id: to }: SimHost, uuid?: string): Promise<void> {
    const { core, links } = componentsOf(leader);
    const { id: from, term, lastIndex: index } = core;
    const voterUuid = uuid ?? uuidOf(core.membership.roster, to);
    links.send({ type: 'announcement', from, to, term, index, voterUuid });
    links.flush();
    await this.runFor(WAIT_MS, () => false);
  }

  get #isAnnounced(): boolean {
    return this.#sent.some(({ type }) => type === 'announcement');
  }

  #hasAsked({ id }: SimHost): boolean {
    return this.#sent.some(({ type, from }) => type === 'readIndex' && from === id);
  }

  #write(host: SimHost): Promise<ScriptedClient> {
    return this.#sendAndWait(host, `SET k ${++this.#value}`);
  }

  #read(host: SimHost): Promise<ScriptedClient> {
    return this.#sendAndWait(host, 'GET k');
  }

  async #sendAndWait(host: SimHost, line: string): Promise<ScriptedClient> {
    const client = this.#connect(host);
    await client.send(line);
    await this.runFor(WAIT_MS, () => client.received.length > 0);
    return client;
  }

  #expectAcknowledged({ received }: ScriptedClient): void {
    expect(received[0] === OK, `a write was not acknowledged in one round trip: ${received}`);
    this.count('acknowledged');
  }

  async #expectValue(reader: ScriptedClient): Promise<void> {
    await until(this.#context, 'a read hangs', () => reader.received.length > 0);
    const reply = reader.received[0]!;
    expect(reply.endsWith(`\n${this.#value}\r\n`), `a read of ${this.#value} returned ${reply}`);
  }

  #connect(host: SimHost): ScriptedClient {
    return new ScriptedClient(this.#context, host);
  }

  #stall({ disk }: SimHost, ms: number): void {
    disk.faultState.stalledUntil = this.events.now + 1000 * ms;
    this.count('fault disk stalled');
  }

  #lose(filter: MessageFilter): void {
    this.#loses = filter;
    this.#sent = [];
  }

  /** Replaces the cluster. The next call of #settle starts its hosts. */
  #newCluster(size: number, leases = false): readonly SimHost[] {
    for (const host of this.#hosts) host.crash(false);
    this.#hosts = nodeAddresses(`10.0.${this.#clusters++}`, size).map((place, _, places) => {
      const host = this.makeHost(place);
      host.reconfigure(configOf(place, places, { ...this.options, leases }));
      return host;
    });
    return this.#hosts;
  }

  /** Ends all faults, and waits until the members are healthy and have the same log. */
  async #settle(): Promise<Roles> {
    this.#lose(NOTHING);
    for (const host of this.#hosts) host.start();
    await until(this.#context, 'the members do not serve', () => this.#hosts.every(isServing));
    for (const host of this.#hosts) this.#tap(componentsOf(host));
    await this.runFor(4 * this.options.electionMs, () => false);
    await until(this.#context, 'the members do not settle', () => this.#isSettled);
    const leader = this.#hosts.find(leads)!;
    const others = this.#hosts.filter((host) => host !== leader);
    const follower = this.pick(...others);
    return { leader, follower, third: others.find((host) => host !== follower)! };
  }

  get #isSettled(): boolean {
    const leader = this.#hosts.find(leads);
    if (leader === undefined) return false;
    const { core, supervisor } = componentsOf(leader);
    const { health } = supervisor;
    const isReady = (host: SimHost): boolean =>
      health.fitnessOf(host.id).dependable &&
      componentsOf(host).core.appliedIndex === core.lastIndex;
    return core.membershipSettled && this.#hosts.every(isReady);
  }

  #tap(components: MemberComponents): void {
    if (this.#tapped.has(components)) return;
    this.#tapped.add(components);
    const { links } = components;
    const send = links.send.bind(links);
    links.send = (message) => {
      this.#sent.push(message);
      if (this.#loses(message)) this.count('fault message lost');
      else send(message);
    };
  }
}

function componentsOf({ active }: SimHost): MemberComponents {
  return active!.components!;
}

/** Appends the change at once, where RAFT.DEMOTE would first wait for the members. */
function demote(leader: SimHost, { id }: SimHost): void {
  const { core, schedule } = componentsOf(leader);
  const { voters, learners, roster } = core.membership;
  const demoted = withMember(roster, { ...rosterMember(roster, id)!, promote: false });
  const staying = voters.filter((voter) => voter !== id);
  core.proposeMembership(staying, [...learners, id], demoted);
  schedule();
}

function leads({ active }: SimHost): boolean {
  return active?.components?.core.role === 'leader';
}
