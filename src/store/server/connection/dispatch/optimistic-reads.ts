// Serves writes that change nothing as linearizable reads: pops of empty keys, conditional writes
// whose condition fails, and scripts that only read. Local state predicts such a command. The node
// takes a read index, tries the command, and proposes it as usual if the prediction was wrong.
// Later commands of the connection wait.

import { isNoOpWrite } from '../../../commands/no-op-writes.js';
import type { PendingRead } from '../../../replica/group.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import type { ErrorReply, Reply } from '../../../resp/reply.js';
import { HOLD } from '../io/backpressure.js';
import { SLOW_CLIENT_MICROS } from '../io/time-slices.js';
import { CLIENT_LEFT } from '../lifecycle/lifecycle.js';
import type { Session } from '../session.js';
import type { CommandEntry } from './command-table.js';
import type { Proposal } from './proposal.js';
import type { ScriptForecast } from './script-forecast.js';

/** Returns false if the caller has to propose the write. */
export function tryAsRead(proposal: Proposal, request: RequestDecoder): boolean {
  const { session, entry } = proposal;
  // The only pending reply must be the proposal's own: a pipeline gains more from sharing an entry.
  if (session.replies.length > 1 || request.buffered > 0) return false;
  if (lacksConditionOption(entry, request) || !mayTry(session, entry)) return false;
  const { group, forecasts } = session.server;
  const { scripting } = group.machine;
  let forecast: ScriptForecast | null = null;
  if (entry.runsScript) {
    forecast = scripting && forecasts.find(scripting, entry.name, request.argument(1));
    if (!forecast?.beginRun(scripting!.cache.turnover)) return false;
  }
  const args = request.arguments();
  if (forecast === null && !changesNothing(proposal, args)) return false;
  const optimistic = new OptimisticRead(proposal, args, forecast);
  session.writeState.beginOptimisticRead(optimistic);
  if (group.canReadNow) {
    optimistic.onReadable();
  } else {
    session.backpressure.hold(HOLD.ORDER);
    group.read(optimistic);
  }
  return true;
}

/** Spares a plain SET the decoding of its value. */
function lacksConditionOption({ row }: CommandEntry, request: RequestDecoder): boolean {
  const option = row.condition?.option;
  if (option === undefined) return false;
  for (let at = option.from; at < request.count; at++) {
    if (option.pattern.test(request.argument(at))) return false;
  }
  return true;
}

function changesNothing({ session, entry, db }: Proposal, args: readonly string[]): boolean {
  const { group, executor } = session.server;
  const { keyspace, time } = group.machine;
  return isNoOpWrite(entry.row, args, keyspace.database(db), Math.max(time, executor.now));
}

/** False if a read could give another result than the log, or a discarded run would be noticed. */
function mayTry({ server, observer, activity }: Session, entry: CommandEntry): boolean {
  if (activity.meanMicros > SLOW_CLIENT_MICROS) return false;
  if (entry.row.pops) return true;
  const { machine, entries } = server.group;
  if (entries.outOfMemory || machine.keyspace.onMiss !== null) return false;
  if (!entry.runsScript) return true;
  if (observer !== null || server.monitor.isActive || machine.clocksAhead !== 0) return false;
  // A read sees an expired key until the next entry advances the time of the log.
  return machine.keyspace.nextDeadline() > server.executor.now;
}

class OptimisticRead implements PendingRead {
  readonly #proposal: Proposal;
  readonly #args: readonly string[];
  /** Null unless the command runs a script. */
  readonly #forecast: ScriptForecast | null;
  readonly #returnsAtArrival: number;

  constructor(proposal: Proposal, args: readonly string[], forecast: ScriptForecast | null) {
    this.#proposal = proposal;
    this.#args = args;
    this.#forecast = forecast;
    this.#returnsAtArrival = proposal.session.server.returns;
  }

  onReadable(): void {
    const proposal = this.#proposal;
    const { session } = proposal;
    if (!session.writeState.endOptimisticRead(this)) return;
    const { group } = session.server;
    const reply = session.closed || group.quarantine !== null ? undefined : this.#run();
    if (reply !== undefined) {
      session.replies.fill(proposal.slot, reply, proposal.held);
      return;
    }
    const refusal = this.#refusal();
    if (refusal === null && this.#forecast !== null) session.server.features?.pubsub.beforeScript();
    if (refusal === null) group.write(proposal);
    else proposal.onFailed(refusal);
    session.backpressure.release(HOLD.ORDER);
  }

  onFailed(error: ErrorReply): void {
    if (this.#proposal.session.writeState.endOptimisticRead(this)) this.#proposal.onFailed(error);
  }

  #refusal(): ErrorReply | null {
    const { session } = this.#proposal;
    const { group, returns } = session.server;
    if (session.hasEnded && returns !== this.#returnsAtArrival) return CLIENT_LEFT;
    return group.refusal();
  }

  /** Returns undefined if the command needs the log. */
  #run(): Reply | undefined {
    const { session, entry, db } = this.#proposal;
    const { executor, slices } = session.server;
    if (this.#forecast === null) {
      const isNoOp = changesNothing(this.#proposal, this.#args);
      return isNoOp ? executor.tryRead(session, entry, this.#args, db) : undefined;
    }
    if (!mayTry(session, entry) || !slices.admits(session.activity, true)) return undefined;
    const reply = executor.tryRead(session, entry, this.#args, db);
    this.#forecast.noteOutcome(reply !== undefined);
    return reply;
  }
}
