// Builds the steps that run a tool of `npm run tool`.

import type { Requirement, Step } from './step.js';

/** A drill's own notices, and Vitest's summary. */
const TOOL_SKIPS = /^skip|^no network namespaces|^\s+Tests .*\d+ skipped/;

interface ToolOptions {
  /** Default: the name of the tool. */
  readonly name?: string;
  /** Shell assignments. */
  readonly env?: string;
  readonly needs?: readonly Requirement[];
  /** The tool skips tests that do not apply to its server. CI runs those. */
  readonly skipsByDesign?: boolean;
}

export function tool(line: string, minutes: number, options: ToolOptions = {}): Step {
  const { name = line.split(' ')[0]!, env = '', needs = [], skipsByDesign = false } = options;
  const step = { name, command: `${env} npm run -s tool -- ${line}`.trim(), minutes, needs };
  return skipsByDesign ? step : { ...step, skips: TOOL_SKIPS };
}
