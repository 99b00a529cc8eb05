// What the steps of one deployment share.

import { setTimeout as sleep } from 'node:timers/promises';
import { CliError } from '../cli/frame/errors.js';
import type { ClusterRestoreOptions } from './cli/deploy-restore.js';
import type { ClusterProbe } from './cluster/cluster-probe.js';
import type { NodeFolder } from './files/node-folder.js';
import type { NodeSettings } from './files/node-settings.js';
import type { HostLink } from './hosts/host-link.js';
import type { HostFacts } from './hosts/protocol.js';
import type { HostRelease } from './release/release.js';

/** How long a node may take for a step that does not depend on the size of the data. */
const SETTLE_MS = 30_000;
const POLL_MS = 250;
const PROGRESS_MS = 10_000;

export interface DeployOptions {
  readonly goal: 'deploy' | 'finalize' | 'rollback' | 'uninstall' | 'adopt';
  /** Empty for all nodes. */
  readonly ids: readonly string[];
  readonly isDryRun: boolean;
  /** Also restart the nodes that are up to date. */
  readonly restartsAll: boolean;
  /** Deploy the files with the release that the hosts have. */
  readonly keepsRelease: boolean;
  /** Go on despite the objections of the plan. */
  readonly isForced: boolean;
  /** The command line has no --dir. */
  readonly hasDefaultDirectory: boolean;
  readonly overwritesNewer: boolean;
  readonly deletesData: boolean;
  readonly deletesBackups: boolean;
  readonly skipsBackups: boolean;
  readonly allowsLowMaxmemory: boolean;
  readonly allowsCrossSlot: boolean;
  readonly allowsEmpty: boolean;
  readonly restore: ClusterRestoreOptions | null;
  /** How long a node may take to load its data, and to catch up. */
  readonly timeoutMs: number;
}

/** A node of this run, whose host is connected and locked. */
export interface TargetNode extends NodeFolder {
  readonly link: HostLink;
  readonly facts: HostFacts;
  /** The settings of the last finished deployment; null before the first. */
  readonly previous: NodeSettings | null;
  /** The settings that unfinished or rolled-back runs have installed since. */
  readonly attempts: readonly NodeSettings[];
}

/** What a run knows before it has connected to the hosts. */
export interface DeployContext {
  readonly options: DeployOptions;
  /** The user, the workstation and the directory. */
  readonly origin: string;
  /** All nodes of the directory, including those that this run leaves out. */
  readonly folders: readonly NodeFolder[];
  readonly cluster: ClusterProbe;
  say(line: string): void;
  warn(line: string): void;
}

export interface DeployRun extends DeployContext {
  /** What the hosts should run: this package, or one that they have. */
  readonly release: HostRelease;
  /** What a rollback returns to; null if the upgrade is final. */
  readonly fallback: HostRelease | null;
  /** The feature level at which the deployed store nodes must stay; null for none. */
  readonly levelCap: number | null;
  /** False if the release is one from the hosts, which may not know newer settings. */
  readonly isOwnRelease: boolean;
}

/** What speaks against a plan. */
export interface PlanVerdict {
  readonly warnings: readonly string[];
  /** Each says what the run would discard or change unasked, and how to keep it. */
  readonly objections: readonly string[];
}

/** What a run does once the hosts are locked. */
export interface DeployOperation {
  /** For --json. */
  readonly changes: object;
  readonly hasChanged: boolean;
  /** Returns the lines of the result. */
  run(): Promise<string[]>;
}

/** Prints the warnings. Throws if there is an objection, unless the run has --force. */
export function enforce({ options, warn }: DeployContext, verdicts: readonly PlanVerdict[]): void {
  for (const warning of verdicts.flatMap(({ warnings }) => warnings)) warn(warning);
  const objections = verdicts.flatMap((verdict) => verdict.objections);
  if (objections.length > 0 && !options.isForced)
    throw new CliError([...objections, 'To go on despite this, add --force'].join('\n'));
  for (const text of objections) warn(`forced: ${text.split('\n')[0]!.replace(/\.$/, '')}`);
}

export function isSelected(
  { options: { ids } }: Pick<DeployContext, 'options'>,
  { id }: Pick<NodeFolder, 'id'>,
): boolean {
  return ids.length === 0 || ids.includes(id);
}

/** A node rejected its change, and has its previous files again. */
export class RolledBackError extends CliError {}

/** Polls until `obstacle` returns ''. After the timeout, returns the last obstacle instead. */
export async function waitOut(
  { say }: DeployContext,
  subject: string,
  timeoutMs: number,
  obstacle: () => Promise<string>,
): Promise<string> {
  const startedAt = performance.now();
  let reportedAt = startedAt;
  for (;;) {
    const found = await obstacle();
    const now = performance.now();
    if (found === '' || now - startedAt >= timeoutMs) return found;
    if (now - reportedAt >= PROGRESS_MS) {
      reportedAt = now;
      say(`${subject}: waiting: ${found}`);
    }
    await sleep(POLL_MS);
  }
}

export function settleMsOf({ options }: DeployContext): number {
  return Math.min(SETTLE_MS, options.timeoutMs);
}

/** Runs `step` for all nodes at once. Rejects with all failures, each under its node's ID. */
export async function forEachNode<Node extends NodeFolder>(
  nodes: readonly Node[],
  step: (node: Node) => Promise<void>,
): Promise<void> {
  const results = await Promise.allSettled(nodes.map(step));
  const problems = results.flatMap((result, at) => {
    if (result.status === 'fulfilled') return [];
    if (!(result.reason instanceof CliError)) throw result.reason;
    return result.reason.message.split('\n').map((line) => `${nodes[at]!.id}: ${line}`);
  });
  if (problems.length > 0) throw new CliError(problems.join('\n'));
}
