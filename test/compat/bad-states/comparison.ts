// Plays a scenario on Valkey and on Helios, step by step. Valkey answers at once or not at all, so
// after each step it tells which replies Helios owes, and whether the connection must be closed.

import { eventually } from '../../harness/waiting.js';
import { ACCEPTED_REPLIES, ACCEPTED_TURNS, type Exchange } from './accepted-differences.js';
import { ScenarioClient } from './client.js';
import {
  type BadState,
  type Departure,
  describeStep,
  isImport,
  isPause,
  type Request,
  type Scenario,
  type Step,
} from './scenario.js';
import { type ComparedServer, USER } from './servers.js';

/** How long Helios may take to do what Valkey has done. Only a difference waits that long. */
const PATIENCE_MS = 10_000;
/** The same, once the servers may go different ways. */
const SHORT_PATIENCE_MS = 100;

/** `difference` lists the steps so far, and what differs. */
type Outcome = 'same' | 'accepted' | { readonly difference: string };

interface Side {
  readonly server: ComparedServer;
  readonly client: ScenarioClient;
}

export async function compare(
  scenario: Scenario,
  valkey: ComparedServer,
  helios: ComparedServer,
): Promise<Outcome> {
  const open = async (server: ComparedServer): Promise<Side> => {
    await server.reset();
    return { server, client: await ScenarioClient.logIn(server.port, USER) };
  };
  const sides = await Promise.all([open(valkey), open(helios)]);
  try {
    return await new Play(scenario, ...sides).run();
  } finally {
    for (const { server, client } of sides) {
      client.leave('hangs up');
      await server.end();
      await server.kill(client.id);
    }
  }
}

class Play {
  readonly #scenario: Scenario;
  readonly #valkey: Side;
  readonly #helios: Side;
  readonly #requests: Request[] = [];
  readonly #log: string[] = [];
  #comparedReplies = 0;
  #departure: Departure | null = null;

  constructor(scenario: Scenario, valkey: Side, helios: Side) {
    this.#scenario = scenario;
    this.#valkey = valkey;
    this.#helios = helios;
  }

  get #state(): BadState {
    return this.#valkey.server.state;
  }

  /** The request that waits on Valkey, if there is one. */
  get #waiting(): Request | undefined {
    const { replies, isClosed } = this.#valkey.client;
    return isClosed ? undefined : this.#requests[replies.length];
  }

  async run(): Promise<Outcome> {
    let mayDiffer = false;
    let problem: string | null = null;
    for (const step of this.#scenario.steps) {
      if (problem !== null || !this.#isPossible(step)) continue;
      this.#log.push(describeStep(step));
      const state = step.kind === 'begin' ? this.#scenario.state : this.#state;
      const unanswered = this.#requests.slice(this.#comparedReplies);
      if (step.kind === 'send') unanswered.push(...step.requests);
      mayDiffer ||= ACCEPTED_TURNS.some(({ applies }) => applies({ state, step, unanswered }));
      problem = await this.#play(step, mayDiffer ? SHORT_PATIENCE_MS : PATIENCE_MS);
    }
    problem ??= await this.#dataProblem(mayDiffer ? 0 : PATIENCE_MS);
    problem ??= this.#replyProblem();
    if (problem === null) return 'same';
    if (mayDiffer) return 'accepted';
    return { difference: [`state: ${this.#scenario.state}`, ...this.#log, problem].join('\n  ') };
  }

  #isPossible(step: Step): boolean {
    const isGone = this.#departure !== null || this.#valkey.client.isClosed;
    // A replica unblocks its clients, so Valkey cannot change its role while one waits.
    const keepsRole = isImport(this.#scenario.state) && this.#waiting !== undefined;
    if (step.kind === 'send') return !isGone && !keepsRole;
    if (step.kind === 'other')
      return !isPause(this.#state) && !(keepsRole && isImport(this.#state));
    if (step.kind !== 'leave') return true;
    return !isGone && !(step.how === 'is killed' && this.#state === 'all paused');
  }

  /** Returns what differs after the step, or null. */
  async #play(step: Step, patienceMs: number): Promise<string | null> {
    if (step.kind === 'send') this.#requests.push(...step.requests);
    if (step.kind === 'send' && step.leaves) this.#departure = step.leaves;
    if (step.kind === 'leave') this.#departure = step.how;
    for (const side of [this.#valkey, this.#helios]) {
      await this.#perform(step, side);
      await side.server.turn();
    }
    await eventually('Helios follows', () => this.#hasFollowed(), patienceMs).catch(() => {});
    return this.#replyProblem();
  }

  async #perform(step: Step, { server, client }: Side): Promise<void> {
    const leave = (how: Departure): Promise<void> | void =>
      how === 'is killed' ? server.kill(client.id) : client.leave(how);
    switch (step.kind) {
      case 'send':
        await server.prepareFor(step.requests[0]!);
        client.send(step.requests.map(({ args }) => args));
        return step.leaves && leave(step.leaves);
      case 'other':
        await server.prepareFor(step.request);
        return server.writeAsOther(step.request);
      case 'leave':
        return leave(step.how);
      case 'begin':
        return server.begin(this.#scenario.state);
      case 'end':
        return server.end();
    }
  }

  async #hasFollowed(): Promise<boolean> {
    const { server, client } = this.#helios;
    const judge = this.#valkey.client;
    if (client.replies.length < judge.replies.length && !client.isClosed) return false;
    if (judge.isClosed && !client.isClosed) return false;
    if (server.state === 'all paused') return true;
    const flags = await server.flagsOf(client.id);
    if (judge.isClosed || flags === null) return flags === null;
    return client.replies.length === client.sent || flags.includes('b');
  }

  #replyProblem(): string | null {
    const valkey = this.#valkey.client;
    const helios = this.#helios.client;
    const expected = valkey.replies;
    const actual = helios.replies;
    for (let at = this.#comparedReplies; at < Math.max(expected.length, actual.length); at++) {
      const exchange: Exchange = {
        state: this.#scenario.state,
        request: this.#requests[at]!,
        valkey: expected[at] ?? 'no reply',
        helios: actual[at] ?? 'no reply',
      };
      const line = `-> ${exchange.request.args[0]}: ${exchange.valkey}`;
      const isSame = exchange.valkey === exchange.helios;
      if (!isSame && !ACCEPTED_REPLIES.some(({ applies }) => applies(exchange))) {
        return `${line}, but Helios: ${exchange.helios}`;
      }
      this.#log.push(line);
      this.#comparedReplies++;
    }
    if (valkey.isClosed === helios.isClosed) return null;
    return `only ${valkey.isClosed ? 'Valkey' : 'Helios'} has closed the connection`;
  }

  /** The elements of a pop whose client has left return a moment later, so this may have to wait. */
  async #dataProblem(patienceMs: number): Promise<string | null> {
    const expected = await this.#valkey.server.data();
    let actual = '';
    const isSame = async (): Promise<boolean> => {
      actual = await this.#helios.server.data();
      return actual === expected;
    };
    await eventually('the data is the same', isSame, patienceMs).catch(() => {});
    return actual === expected ? null : `Valkey has ${expected}\n  Helios has ${actual}`;
  }
}
