// Coverage probes: rare situations that the simulator should reach. Each is a line that a node
// logs, or a place in the sources where build.mjs inserts a call (not in mutants, and not in the
// product). The summary of a run shows how often each was hit, and which never were.

/**
 * `at` occurs exactly once in src/`file`. The call is inserted before or after it and runs under
 * the condition `when`.
 * @typedef {{ name: string, file: string, at: string, when?: string, before?: boolean }} Place
 */
/** @typedef {{ name: string, log: string }} Line */

/** @type {readonly Place[]} */
export const PLACES = [
  {
    name: 'sleeping replica catches up on ticks',
    file: 'store/replica/replica-timers.ts',
    at: 'this.#alarmTicks -= ticks;',
    when: 'ticks > 1',
  },
  {
    name: 'follower commits an announced entry',
    file: 'store/raft/announcements.ts',
    at: 'if (counts) state.commitTo(index);',
    when: 'counts',
  },
  {
    name: 'conflicting tail truncated',
    file: 'store/raft/state.ts',
    at: 'if (first <= this.log.lastIndex) {',
  },
  {
    name: 'pending write truncated',
    file: 'store/raft/durability.ts',
    at: 'const write = this.#writes.at(i)!;',
    when: 'write.lastIndex > last',
  },
  {
    name: 'membership truncated',
    file: 'store/raft/state.ts',
    at: 'this.durability.truncateFrom(first);',
    when: 'this.memberships.currentIndex >= first',
  },
  {
    name: 'leader steps down in a joint membership',
    file: 'store/raft/roles.ts',
    at: "if (state.role !== 'leader') return;",
    when: 'state.membership.outgoing.length > 0',
  },
  {
    name: 'leader without a quorum',
    file: 'store/raft/leader.ts',
    at: 'if (!heardQuorum(state)) {',
  },
  {
    name: 'uncommitted limit',
    file: 'store/raft/leader.ts',
    at: 'if (pending > 0 && pending + size > state.config.uncommittedBytesMax) return null;',
    before: true,
    when: 'pending > 0 && pending + size > state.config.uncommittedBytesMax',
  },
  {
    name: 'removed leader retires',
    file: 'store/raft/leadership-transfer.ts',
    at: 'for (const peer of state.peers) sendHeartbeat(state, peer, 0);',
  },
  {
    name: 'transfer aborted',
    file: 'store/raft/leadership-transfer.ts',
    at: "if (state.transferee === '' || state.now < state.transferDeadline) return false;",
  },
  {
    name: 'campaign before the own removal is committed',
    file: 'store/raft/state.ts',
    at: 'if (currentIndex <= this.commitIndex) return false;',
  },
  {
    name: 'vote refused after data loss',
    file: 'store/raft/state.ts',
    at: "return this.admission === 'new' && lastIndex === 0 && this.mayBootstrap;",
    before: true,
    when: "!(this.admission === 'new' && lastIndex === 0)",
  },
  {
    name: 'vote after data loss for a log with the new UUID',
    file: 'store/raft/state.ts',
    at: "if (this.admission === 'admitted' || (uuid !== '' && uuid === this.config.uuid)) return true;",
    before: true,
    when: "this.admission !== 'admitted' && uuid !== '' && uuid === this.config.uuid",
  },
  {
    name: 'lease refuses a vote',
    file: 'store/raft/election.ts',
    at: "const free = state.vote === '' && state.leader === '';",
    when: '!message.transfer && state.lease.promised',
  },
  {
    name: 'vote refused for a shorter log',
    file: 'store/raft/election.ts',
    at: "respond(state, message, 'voteResponse', granted, state.term);",
    before: true,
    when: '!granted && !state.log.isUpToDate(message.lastIndex, message.lastTerm)',
  },
  {
    name: 'pre-vote refused because there is a leader',
    file: 'store/raft/election.ts',
    at: "respond(state, message, 'preVoteResponse', granted, granted ? message.term : state.term);",
    before: true,
    when: '!granted && state.hasRecentLeader',
  },
  {
    name: 'candidate loses',
    file: 'store/raft/election.ts',
    at: "const wasCandidate = state.role === 'candidate';",
    when: 'wasCandidate',
  },
  {
    name: 'lease read without a round',
    file: 'store/raft/leader-reads.ts',
    at: 'if (leaseMsLeft(state) > 0) {',
  },
  {
    name: 'lease revoked by a leadership transfer',
    file: 'store/raft/read-lease.ts',
    at: 'if (this.#config === null || this.#revoked) return 0;',
    before: true,
    when: 'this.#config !== null && this.#revoked',
  },
  {
    name: 'read waits for the term’s first commit',
    file: 'store/raft/leader-reads.ts',
    at: 'if (!reads.collecting || state.commitIndex < state.termStart) return;',
    before: true,
    when: 'reads.collecting && state.commitIndex < state.termStart',
  },
  {
    name: 'hint skips a term',
    file: 'store/raft/replication.ts',
    at: 'const from = Math.min(message.hintIndex, state.log.lastIndex);',
    when: 'state.log.findAtMost(from, message.hintTerm) < from',
  },
  {
    name: 'empty append after a lost window',
    file: 'store/raft/replication.ts',
    at: "const behind = peer.state === 'replicate' && peer.match < state.log.lastIndex;",
    when: 'behind && (peer.inflights.full || peer.next > state.log.lastIndex)',
  },
  {
    name: 'snapshot replaces a conflicting log',
    file: 'store/raft/follower.ts',
    at: '    state.beginSnapshot(meta);',
    before: true,
    when: 'known >= 0',
  },
  {
    name: 'snapshot of entries already in the log',
    file: 'store/raft/follower.ts',
    at: 'state.commitTo(meta.index);',
  },
  {
    name: 'append while a snapshot is installed',
    file: 'store/raft/follower.ts',
    at: 'if (state.pendingSnapshot !== null || !wellFormed(message)) return;',
    before: true,
    when: 'state.pendingSnapshot !== null',
  },
  {
    name: 'rebuild in the log',
    file: 'store/raft/core.ts',
    at: "if (state.log.termAt(meta.index) === meta.term) return 'kept';",
    before: true,
    when: 'state.log.termAt(meta.index) === meta.term',
  },
  {
    name: 'snapshot stream resumed',
    file: 'store/replica/snapshots/snapshot-receiver.ts',
    at: 'if (left !== null && left.from === from && isSameSnapshot(left.begin, begin)) {',
    when: 'left.received > 0',
  },
  {
    name: 'snapshot refused while receiving another',
    file: 'store/replica/snapshots/snapshot-receiver.ts',
    at: 'if (rival !== null) {',
  },
  {
    name: 'history sent again',
    file: 'store/replica/snapshots/history-feeder.ts',
    at: 'if (this.#inFlight.length > 0 && now - this.#sentAt >= RESEND_MS) {',
  },
  {
    name: 'history does not match',
    file: 'store/replica/snapshots/history-feeder.ts',
    at: 'if (refusals > this.#refusals) {',
  },
  {
    name: 'burst split into batches',
    file: 'store/replica/writes/proposals.ts',
    at: 'this.#queuedBytes -= taken;',
    when: 'cost >= this.#costMax && this.#queue.length > 0',
  },
  {
    name: 'round of several entries',
    file: 'store/replica/writes/write-path.ts',
    at: 'writes += next.writes;',
    when: 'entries === 2',
  },
  {
    name: 'entries held back from a follower beyond the quorum',
    file: 'store/raft/replication.ts',
    at: 'if (mayHold && isBeyondQuorum(state, peer)) continue;',
    before: true,
    when: 'mayHold && peer.next <= log.lastIndex && isBeyondQuorum(state, peer)',
  },
  {
    name: 'role changes with a split round uncommitted',
    file: 'store/replica/pacing.ts',
    at: 'forgetContinuations(): void {',
    when: '(this.#continuations.peek() ?? 0) > this.#context.core.commitIndex',
  },
  {
    name: 'repeated write not logged',
    file: 'store/replica/writes/sequencer.ts',
    at: 'if (end.firstSeq + end.count - 1 <= last) return TAKEN;',
    before: true,
    when: 'end.firstSeq + end.count - 1 <= last',
  },
  {
    name: 'gap refused by the leader',
    file: 'store/replica/writes/sequencer.ts',
    at: 'if (runs[0]!.firstSeq > last + 1) return',
    before: true,
    when: 'runs[0]!.firstSeq > last + 1',
  },
  {
    name: 'command refused in the log because of maxmemory',
    file: 'store/machine/machine.ts',
    at: 'if (context.outOfMemory && needsMemory(context, command, args)) return OUT_OF_MEMORY;',
    before: true,
    when: 'context.outOfMemory && needsMemory(context, command, args)',
  },
  {
    name: 'keys evicted in the log',
    file: 'store/commands/eviction.ts',
    at: 'keyspace.stats.evicted += evicted;',
    when: 'evicted > 0',
  },
  {
    name: 'transaction aborted by its watch in the log',
    file: 'store/machine/machine.ts',
    at: 'runs = wanted && untouched;',
    when: 'wanted && !untouched',
  },
  {
    name: 'writes wait while a snapshot is installed',
    file: 'store/replica/writes/write-path.ts',
    at: 'this.proposals.skipTo(this.#lastApplied());',
    before: true,
    when: 'this.proposals.bytes > 0',
  },
  {
    name: 'wrong cluster refused',
    file: 'store/supervision/membership/peer-check.ts',
    at: "if (own !== '' && member.clusterId !== '' && member.clusterId !== own) {",
  },
  {
    name: 'removed node refused',
    file: 'store/supervision/membership/peer-check.ts',
    at: 'if (committed.removed.includes(uuid)) return removed(id);',
    before: true,
    when: 'committed.removed.includes(uuid)',
  },
  {
    name: 'file of an interrupted step removed',
    file: 'store/storage/log-recovery.ts',
    at: 'const leftover = isOwnName(name) && !named.has(name);',
    when: 'leftover',
  },
  {
    name: 'segment not in the manifest',
    file: 'store/storage/log-recovery.ts',
    at: 'if (seq === null || seq <= newest) continue;',
  },
  {
    name: 'write repeated after the disk had room',
    file: 'store/storage/disk-space.ts',
    at: 'if (!isDiskFull(error)) throw error;',
  },
];

/** @type {readonly Line[]} */
export const LINES = [
  { name: 'torn end of the log cut', log: 'Truncated an incomplete record at the end of the log' },
  { name: 'copy of term and vote repaired', log: 'Repaired a copy of term and vote' },
  { name: 'damaged data set aside', log: 'Data is damaged: set aside' },
  { name: 'damaged term and vote set aside', log: 'Term and vote are damaged' },
  { name: 'log gone, term kept', log: 'The log is gone: rejoining' },
  { name: 'process restarted to rejoin or be added', log: 'Starting again' },
  { name: 'voter replaced by a spare', log: 'Unreachable voter replaced' },
  { name: 'voter could not be replaced', log: 'Cannot replace an unreachable voter' },
  {
    name: 'leadership moved by priority',
    log: 'Transferring leadership to a voter with a higher priority',
  },
  { name: 'preferred leader backed off', log: 'The preferred leader is unstable' },
  { name: 'log streamed at a restart', log: 'Log replayed from disk' },
  { name: 'snapshot installed', log: 'Snapshot installed' },
  { name: 'snapshot stream broke', log: 'Snapshot not received' },
  { name: 'received snapshot not usable', log: 'Received snapshot is not usable' },
  { name: 'damaged snapshot replaced', log: 'Snapshot on disk is damaged' },
  { name: 'snapshot failed', log: 'Snapshot failed' },
  { name: 'checkpoint left out', log: 'Checkpoint skipped' },
  { name: 'member fed from history', log: 'Member caught up from the log on disk' },
  { name: 'quarantine', log: 'QUARANTINE' },
  { name: 'quarantine over', log: 'Quarantine over' },
  { name: 'disk full', log: 'Disk is full' },
  { name: 'disk has free space again', log: 'Disk has free space again' },
  { name: 'disk stalled', log: 'Disk is stalled' },
  { name: 'disk no longer stalled', log: 'Disk is no longer stalled' },
  { name: 'leadership given up because of a disk', log: 'Leadership given up' },
  { name: 'leadership transferred', log: 'Leadership transferred' },
  { name: 'member lost its data', log: 'Member lost its data' },
  { name: 'member added', log: 'Member added as a learner' },
  { name: 'member replaced', log: 'Member replaced' },
  { name: 'member removed', log: 'Member removed' },
  { name: 'learner becomes a voter', log: 'Learner caught up' },
  { name: 'node learns that it was removed', log: 'This node was removed' },
];

/** The probes as patches for build.mjs. */
export function probePatches() {
  return PLACES.map(({ name, file, at, when, before }) => {
    const call = `(globalThis as { simProbe?: (name: string) => void }).simProbe?.(${JSON.stringify(name)});`;
    const code = when === undefined ? call : `if (${when}) ${call}`;
    return { file: `src/${file}`, from: at, to: before ? `${code} ${at}` : `${at} ${code}` };
  });
}

/**
 * The number of hits of each probe, from the counts of runs whose names begin with `probe` or
 * `log`.
 */
export function probeHits(entries) {
  const hits = new Map([...PLACES, ...LINES].map(({ name }) => [name, 0]));
  for (const [count, value] of entries) {
    const place = count.startsWith('probe ') ? count.slice(6) : null;
    const line = LINES.find(({ log }) => count.startsWith(`log ${log}`));
    const name = place ?? line?.name;
    if (name !== undefined) hits.set(name, (hits.get(name) ?? 0) + value);
  }
  return hits;
}
