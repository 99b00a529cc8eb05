// The nodes of a scenario and the network between them: messages in flight in sending order, cut
// connections, delayed messages. A message arrives only when a verb delivers it. It is lost if the
// connection is cut or the receiver does not run.

import type { Message, MessageType } from '../../../src/store/raft/messages.js';
import type { Roster } from '../../../src/store/raft/types.js';
import { type Body, messageText } from './describe.js';
import { Invariants } from './invariants.js';
import { type NodeEnvironment, rosterFromDisks, type ScenarioNode } from './node.js';
import { Trace } from './trace.js';

/** Selects messages in flight; fields that are not given match all. */
export interface Selection {
  readonly to?: readonly string[] | undefined;
  readonly from?: string | undefined;
  readonly type?: MessageType | undefined;
  /** At most this many, oldest first. */
  readonly count?: number | undefined;
}

/** Rounds after which `stabilize` fails, because the nodes never settle. */
const ROUNDS_MAX = 200;

export class World implements NodeEnvironment {
  readonly trace = new Trace();
  readonly nodes = new Map<string, ScenarioNode>();
  readonly invariants = new Invariants();
  #inFlight: Message<Body>[] = [];
  #aside: Message<Body>[] = [];
  /** Directions in which messages are lost: "a>b". */
  readonly #cuts = new Set<string>();

  node(id: string | undefined): ScenarioNode {
    const node = this.nodes.get(id ?? '');
    if (node === undefined) throw new Error(`there is no node ${id ?? '(none named)'}`);
    return node;
  }

  /** The nodes with these ids, sorted; all if `ids` is empty. */
  nodesOf(ids: readonly string[]): ScenarioNode[] {
    const all = ids.length === 0 || ids[0] === 'all';
    return (all ? [...this.nodes.keys()] : [...ids]).sort().map((id) => this.node(id));
  }

  post(message: Message<Body>): void {
    const lost = this.#isCut(message) ? ' (lost)' : '';
    this.trace.step(`${message.from} -> ${message.to} ${messageText(message)}${lost}`);
    this.invariants.sent(message);
    if (lost === '') this.#inFlight.push(message);
  }

  readAnswered(node: string, id: number, index: number): void {
    this.invariants.readAnswered(node, id, index);
  }

  rosterOf(ids: readonly string[]): Roster {
    const known = ids.filter((id) => this.nodes.has(id));
    return rosterFromDisks(known.map((id) => [id, this.node(id).disk] as const));
  }

  readRequested(node: string, id: number): void {
    this.invariants.readRequested(node, id, this.nodes.values());
  }

  /** Cuts the connections between nodes of different groups. */
  partition(groups: readonly (readonly string[])[]): void {
    this.#cuts.clear();
    for (const one of groups) {
      for (const other of groups) {
        if (one !== other) for (const from of one) for (const to of other) this.cut(from, to);
      }
    }
  }

  /** Loses messages from `from` to `to`, including those in flight. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cuts.clear();
  }

  /** Delivers messages; returns how many, including lost ones. */
  deliver(selection: Selection): number {
    const messages = this.#take(selection);
    for (const message of messages) this.#arrive(message);
    return messages.length;
  }

  /** Loses messages; returns how many. */
  drop(selection: Selection): number {
    const messages = this.#take(selection);
    for (const message of messages) {
      this.trace.step(`lost: ${message.from} -> ${message.to} ${messageText(message)}`);
      this.#streamEnded(message, false);
    }
    return messages.length;
  }

  /** Delays messages in flight until `releaseAside`. */
  setAside(selection: Selection): number {
    const messages = this.#take(selection);
    this.#aside.push(...messages);
    for (const message of messages) {
      this.trace.step(`late: ${message.from} -> ${message.to} ${messageText(message)}`);
    }
    return messages.length;
  }

  releaseAside(): number {
    const messages = this.#aside.splice(0);
    this.#inFlight.push(...messages);
    return messages.length;
  }

  /** Adds copies of the messages in flight. */
  duplicate(selection: Selection): number {
    const messages = this.#inFlight.filter((message) => matches(selection, message));
    this.#inFlight.push(...messages);
    return messages.length;
  }

  flying(): string[] {
    return this.#inFlight.map((m) => `${m.from} -> ${m.to} ${messageText(m)}`);
  }

  /** Sends the newest snapshot of `from`, as a message. */
  sendSnapshot(from: ScenarioNode, to: string): void {
    from.snapshotRequests = from.snapshotRequests.filter((id) => id !== to);
    const { term } = from.core;
    this.post({ type: 'snapshot', from: from.id, to, term, meta: from.disk.snapshot });
  }

  /** Runs until these nodes have no work left and no messages in flight. */
  stabilize(nodes: readonly ScenarioNode[]): void {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      let busy = false;
      for (const node of nodes) busy = this.#work(node) || busy;
      for (const node of nodes) busy = this.#receive(node) || busy;
      if (!busy) return;
    }
    throw new Error(`not stable after ${ROUNDS_MAX} rounds`);
  }

  #work(node: ScenarioNode): boolean {
    if (!node.awake) return false;
    let busy = node.processReady();
    if (!node.held.has('disk') && node.unflushed > 0) {
      node.flush(node.unflushed);
      busy = true;
    }
    if (!node.held.has('apply')) busy = node.apply() || busy;
    if (node.held.has('snapshots')) return busy;
    for (const to of [...node.snapshotRequests]) {
      this.sendSnapshot(node, to);
      busy = true;
    }
    return busy;
  }

  /**
   * `stabilize` names only the type of each received message, since the line of its sender has the
   * details.
   */
  #receive(node: ScenarioNode): boolean {
    if (node.paused) return false;
    const messages = this.#take({ to: [node.id] });
    if (messages.length === 0) return false;
    if (node.running) {
      const names = messages.map(({ from, type }) => `${type} from ${from}`);
      this.trace.step(`${node.id} receives ${names.join(', ')}`);
    }
    const { detail } = this.trace;
    for (const message of messages) this.#step(message);
    this.trace.detail = detail;
    return true;
  }

  #arrive(message: Message<Body>): void {
    this.trace.step(`${message.to} <- ${message.from} ${messageText(message)}`);
    this.#step(message);
  }

  #step(message: Message<Body>): void {
    const target = this.nodes.get(message.to);
    const reached = target?.running === true && !this.#isCut(message);
    if (reached) target.act((core) => core.step(message));
    else this.trace.step(`lost: ${message.from} -> ${message.to} ${messageText(message)}`);
    this.#streamEnded(message, reached);
  }

  /** Tells the sender of a snapshot whether it was received. */
  #streamEnded(message: Message<Body>, ok: boolean): void {
    if (message.type !== 'snapshot') return;
    const sender = this.nodes.get(message.from);
    if (sender?.running) sender.act((core) => core.snapshotSent(message.to, ok));
  }

  #isCut({ from, to }: Message<Body>): boolean {
    return this.#cuts.has(`${from}>${to}`);
  }

  #take(selection: Selection): Message<Body>[] {
    const taken: Message<Body>[] = [];
    const rest: Message<Body>[] = [];
    for (const message of this.#inFlight) {
      const wanted = taken.length < (selection.count ?? Number.POSITIVE_INFINITY);
      (wanted && matches(selection, message) ? taken : rest).push(message);
    }
    this.#inFlight = rest;
    return taken;
  }
}

function matches({ to, from, type }: Selection, message: Message<Body>): boolean {
  return (
    (to === undefined || to.includes(message.to)) &&
    (from === undefined || from === message.from) &&
    (type === undefined || type === message.type)
  );
}
