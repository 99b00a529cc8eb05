// Invariants of Raft, checked after every command of every scenario, whatever the expected trace
// says. So a trace that was rewritten by mistake cannot hide an error.

import { allMembers } from '../../../src/store/raft/membership.js';
import type { Message } from '../../../src/store/raft/messages.js';
import { majority } from '../../../src/store/raft/quorum.js';
import type { Entry } from '../../../src/store/raft/types.js';
import { type Body, entryText } from './describe.js';
import type { ScenarioNode } from './node.js';

export class Invariants {
  /** The leader of each term. */
  readonly #leaders = new Map<number, string>();
  /** Entries committed on any node. */
  readonly #committed = new Map<number, string>();
  readonly #terms = new Map<string, number>();
  /** Votes that a node has sent, by "node term". */
  readonly #votes = new Map<string, string>();
  readonly #commits = new Map<string, number>();
  /** The highest commit index of any node when a read was requested, by node and read id. */
  readonly #reads = new Map<string, number>();

  /** Throws an Error that names the violated invariant. */
  check(nodes: Iterable<ScenarioNode>): void {
    const all = [...nodes];
    for (const node of all) {
      if (node.running) this.#checkNode(node, all);
      else this.forget(node.id);
    }
  }

  /** A candidate's request counts as a vote for itself. Each node has one vote per term. */
  sent(message: Message<Body>): void {
    const { type, from, to, term } = message;
    const grants = type === 'voteResponse' && message.granted;
    if (!grants && type !== 'vote') return;
    const vote = grants ? to : from;
    const known = this.#votes.get(`${from} ${term}`) ?? vote;
    require(known === vote, `${from} voted for ${known} and for ${vote} in term ${term}`);
    this.#votes.set(`${from} ${term}`, vote);
  }

  /** The node crashed or lost its disk: what it had not written is gone. */
  forget(node: string): void {
    this.#terms.delete(node);
    this.#commits.delete(node);
  }

  readRequested(node: string, id: number, nodes: Iterable<ScenarioNode>): void {
    let floor = 0;
    for (const each of nodes) if (each.running) floor = Math.max(floor, each.core.commitIndex);
    this.#reads.set(`${node}/${id}`, Math.max(floor, ...this.#committed.keys()));
  }

  readAnswered(node: string, id: number, index: number): void {
    const floor = this.#reads.get(`${node}/${id}`);
    require(floor !==
      undefined, `${node} answered read ${id}, which is unknown or already answered`);
    this.#reads.delete(`${node}/${id}`);
    require(index < 0 || index >= floor, `read ${id} at ${index}, but ${floor} was committed`);
  }

  #checkNode(node: ScenarioNode, all: readonly ScenarioNode[]): void {
    const { id, core } = node;
    const status = core.status();
    const { term, commitIndex, appliedIndex, durableIndex, lastIndex } = status;
    require(term >= (this.#terms.get(id) ?? 0), `${id} went back to term ${term}`);
    this.#terms.set(id, term);
    const before = this.#commits.get(id) ?? 0;
    require(commitIndex >= before, `${id} took back its commit index ${before}`);
    require(appliedIndex <= commitIndex && commitIndex <= lastIndex, `${id} is out of order`);
    require(appliedIndex <= durableIndex ||
      appliedIndex < status.firstIndex, `${id} applied early`);
    if (status.role === 'leader') {
      const other = this.#leaders.get(term) ?? id;
      require(other === id, `${id} and ${other} both led term ${term}`);
      this.#leaders.set(term, id);
    }
    const counted = status.role === 'leader' || !this.#committed.has(commitIndex);
    if (commitIndex > before && counted) this.#checkQuorum(node, commitIndex, all);
    this.#checkCommitted(node);
    this.#commits.set(id, commitIndex);
  }

  #checkCommitted({ id, core }: ScenarioNode): void {
    for (const entry of core.tailFrom(core.status().firstIndex)) {
      if (entry.index > core.commitIndex) return;
      const text = entryText(entry);
      const known = this.#committed.get(entry.index) ?? text;
      require(known === text, `${id} committed ${text} where ${known} was committed`);
      this.#committed.set(entry.index, text);
    }
  }

  /** What a leader counts as committed, or a follower commits first, is durable on a quorum. */
  #checkQuorum(counter: ScenarioNode, index: number, all: readonly ScenarioNode[]): void {
    const meta = counter.core.snapshotMeta(index);
    const holds = (id: string): boolean => {
      const disk = all.find((node) => node.id === id)?.disk;
      if (disk === undefined) return false;
      return disk.snapshot.index >= index || hasEntry(disk.entries, index, meta.term);
    };
    const { voters, outgoing } = meta.membership;
    for (const half of [voters, outgoing]) {
      const count = half.filter(holds).length;
      const enough = half.length === 0 || count >= majority(half.length);
      const members = allMembers(meta.membership).join(' ');
      require(enough, `${counter.id} committed ${index}, which is on ${count} disks of ${members}`);
    }
  }
}

function hasEntry(entries: readonly Entry<Body>[], index: number, term: number): boolean {
  return entries.some((entry) => entry.index === index && entry.term === term);
}

function require(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(`INVARIANT BROKEN: ${what}`);
}
