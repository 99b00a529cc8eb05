// Runs a scenario: the commands of all blocks, in order and in a new world. An Error from a verb,
// the core or an invariant becomes a line of the trace and fails the test.

import { parseCommand, parseScenario, type ScenarioText } from './format.js';
import type { Detail } from './trace.js';
import { VERBS } from './verbs.js';
import { World } from './world.js';

export interface Outcome {
  readonly scenario: ScenarioText;
  /** The trace of each block. */
  readonly traces: string[][];
  /** Errors with file and line. */
  readonly errors: readonly string[];
}

/** Words before a verb that reduce its trace. */
const DETAILS: Readonly<Record<string, Detail>> = { quietly: 'quiet', briefly: 'brief' };

const EMPTY_TRACE = 'nothing to see';

export function runScenario(file: string, text: string): Outcome {
  const scenario = parseScenario(file, text);
  const world = new World();
  const errors: string[] = [];
  const traces = scenario.blocks.map(({ commands }) => {
    const lines: string[] = [];
    for (const { text: command, line } of commands) {
      const error = runCommand(world, command);
      const trace = world.trace.take();
      if (commands.length > 1 && trace.length > 0) lines.push(`> ${command}`);
      lines.push(...trace);
      if (error === null) continue;
      errors.push(`${file}:${line}: ${command}: ${error}`);
      lines.push(`ERROR ${error}`);
    }
    return lines.length === 0 ? [EMPTY_TRACE] : lines;
  });
  return { scenario, traces, errors };
}

function runCommand(world: World, text: string): string | null {
  const first = text.split(' ', 1)[0]!;
  const detail = DETAILS[first];
  const command = parseCommand(detail === undefined ? text : text.slice(first.length));
  const verb = VERBS[command.verb];
  if (verb === undefined) return `there is no verb ${command.verb}`;
  world.trace.detail = detail ?? 'full';
  try {
    verb(world, command);
    world.invariants.check(world.nodes.values());
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
