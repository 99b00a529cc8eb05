// `smtp settings`: applies, shows and rolls back the settings that all mail nodes share.

import { readFileSync } from 'node:fs';
import { Document } from 'yaml';
import { actionText } from '../../../base/reports/audit-text.js';
import { decodeText } from '../../../base/text/text-encoding.js';
import { CliError, withCliError } from '../../../cli/frame/errors.js';
import {
  type Answer,
  type CliCall,
  STATUS,
  type Subcommand,
} from '../../../cli/frame/subcommand.js';
import type { Terminal } from '../../../cli/frame/terminal.js';
import { pause } from '../../../platform/time/deadline.js';
import type { SealedAccess } from '../../admin/list-access.js';
import {
  addRevision,
  checkPoolsAreFollowed,
  type FollowerStatus,
  followerStatuses,
  readSettings,
  type StoredSettings,
  warnOfUnknownLogins,
} from '../../admin/settings.js';
import { objectionsTo } from '../../admin/settings-proposal.js';
import {
  type SettingsRevision,
  type SettingTexts,
  summarizeRevision,
} from '../../lists/settings-record.js';
import { removedRules } from '../../settings/removed-rules.js';
import { parseSharedSettings } from '../../settings/shared-settings.js';
import { NAMESPACE } from '../namespace.js';
import { openSealed, timeText } from './list-access.js';

const FOLLOW_TIMEOUT_MS = 5_000;
const POLL_MS = 100;
const DRY_RUN = { flags: '--dry-run', help: 'only show the difference, and ask the nodes' };
const YES = { flags: '--yes', help: 'do not ask before removing pools or limits' };
const FORCE = {
  flags: '--force',
  help: 'store the settings although a node objects, or the stored ones are unreadable',
};
const REFUSED =
  'Nothing was changed. Fix the settings or the nodes. With --force, a node that refuses the ' +
  'settings handles no mail after its next restart.';
const UNUSABLE = {
  lost: 'the store has lost the latest shared settings; run "smtp recover", or apply a file',
  unreadable:
    'the shared settings are damaged or were sealed with another secret; use that secret, or ' +
    'apply a file with --force',
};

export const SETTINGS_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp settings show',
    args: '[revision]',
    help: 'print the shared settings as YAML, and which nodes use them',
    options: [NAMESPACE],
    isDefault: true,
    run: show,
  },
  {
    name: 'smtp settings apply',
    args: '<file>',
    help: 'replace the shared settings with the shareable ones of an smtp.yaml',
    options: [DRY_RUN, YES, FORCE, NAMESPACE],
    audit: (args, given) => actionText('apply shared mail settings', given, args),
    run: apply,
  },
  {
    name: 'smtp settings rollback',
    args: '[revision]',
    help: "return to the previous or a given revision; 0: to each node's own settings",
    options: [DRY_RUN, YES, FORCE, NAMESPACE],
    audit: (args, given) => actionText('roll back shared mail settings', given, args),
    run: rollBack,
  },
];

async function show({ session, args: [number], given }: CliCall) {
  const access = await openSealed(session, given);
  const stored = await readSettings(access);
  if (stored.state !== 'current') throw new CliError(UNUSABLE[stored.state]);
  const shown = number === undefined ? stored.revisions[0] : findRevision(stored, number);
  const nodes = await followerStatuses(access.store, access.namespace);
  const revisions = stored.revisions.map(summarizeRevision);
  const comments = [
    ...revisions.map(
      ({ number, at }) =>
        `Revision ${number} of ${timeText(at)}${at === shown?.at ? ' is shown below' : ''}`,
    ),
    ...nodes.map(({ name, detail }) => `${name} ${detail}`),
    "Settings that are not shown come from each node's own configuration.",
  ];
  const settings = shown?.texts ?? {};
  // Any store user can write a heartbeat, which must not add a line to the YAML.
  const commentOf = (text: string): string => `# ${text.replace(/[\s\p{Cc}]+/gu, ' ')}`;
  return {
    lines: [...comments.map(commentOf), ...yamlLines(settings)],
    data: { revision: shown?.number ?? 0, settings, revisions, nodes },
  };
}

async function apply(call: CliCall): Promise<Answer> {
  const {
    session,
    args: [file = ''],
    given,
  } = call;
  const text = withCliError(() => decodeText(readFileSync(file)), `cannot read ${file}: `);
  const { texts, skipped } = parseSharedSettings(file, text);
  const access = await openSealed(session, given);
  if (skipped.length > 0) access.warn(`these stay in each node's own file: ${skipped.join(', ')}`);
  if (Object.keys(texts).length === 0)
    throw new CliError(`${file} has no shareable setting; to share none, use "rollback 0"`);
  const stored = await readSettings(access);
  if (stored.state === 'unreadable' && !given.force) throw new CliError(UNUSABLE.unreadable);
  return change(access, stored, texts, call);
}

async function rollBack(call: CliCall) {
  const {
    session,
    args: [number],
    given,
  } = call;
  const access = await openSealed(session, given);
  const stored = await readSettings(access);
  if (number === '0' && stored.state !== 'unreadable') return change(access, stored, {}, call);
  if (stored.state !== 'current') throw new CliError(UNUSABLE[stored.state]);
  const target = number === undefined ? stored.revisions[1] : findRevision(stored, number);
  if (target !== undefined) return change(access, stored, target.texts, call);
  throw new CliError('there is no previous revision; to share no settings, use "rollback 0"');
}

function findRevision({ revisions }: StoredSettings, number: string): SettingsRevision {
  const found = revisions.find((revision) => String(revision.number) === number);
  if (found !== undefined) return found;
  const kept = revisions.map((revision) => revision.number).join(', ') || 'none';
  throw new CliError(`there is no revision ${number}; the store has ${kept}`);
}

async function change(
  access: SealedAccess,
  stored: StoredSettings,
  texts: SettingTexts,
  { session, given }: CliCall,
): Promise<Answer> {
  const [current] = stored.revisions;
  if (!given.force) checkPoolsAreFollowed(access, texts);
  await warnOfUnknownLogins(access, texts);
  const difference = differenceLines(current?.texts ?? {}, texts);
  const isSame = current !== undefined && stored.state === 'current' && difference.length === 0;
  const objections = isSame ? [] : await objectionsTo(access, texts);
  const isRefused = objections.length > 0 && !given.force;
  if (given.dryRun || isRefused) {
    return {
      lines: [...difference, ...objections, isRefused ? REFUSED : 'Nothing was changed.'],
      data: { difference, objections },
      status: isRefused ? STATUS.failed : STATUS.done,
    };
  }
  if (!given.yes) await confirmRemovals(session.terminal, current?.texts ?? {}, texts);
  const revision = isSame ? current : await addRevision(access, stored, texts);
  const nodes = await waitForFollowers(access, revision);
  return {
    lines: [
      ...difference,
      `Revision ${revision.number} is ${isSame ? 'unchanged' : 'stored'}.`,
      ...nodes.map(({ name, detail }) => `${name} ${detail}`),
    ],
    data: { revision: revision.number, difference, nodes },
    status: nodes.every(({ state }) => state === 'follows') ? STATUS.done : STATUS.failed,
  };
}

async function confirmRemovals(terminal: Terminal, before: SettingTexts, after: SettingTexts) {
  const removed = removedRules(before, after);
  if (terminal.confirm === undefined || removed.length === 0) return;
  for (const rule of removed) terminal.error(`This removes ${rule}.`);
  if (!(await terminal.confirm('Replace the shared settings?')))
    throw new CliError('nothing was changed');
}

async function waitForFollowers(
  { store, namespace, clock }: SealedAccess,
  revision: SettingsRevision,
): Promise<FollowerStatus[]> {
  const deadline = clock.monotonic() + FOLLOW_TIMEOUT_MS;
  for (;;) {
    const nodes = await followerStatuses(store, namespace, summarizeRevision(revision));
    const isSettled = nodes.every(({ state }) => state !== 'pending');
    if (isSettled || clock.monotonic() >= deadline) return nodes;
    await pause(clock, POLL_MS);
  }
}

/** A list has a line for each changed item, or for every item if only their order has changed. */
function differenceLines(before: SettingTexts, after: SettingTexts): string[] {
  const paths = Object.keys({ ...before, ...after }).filter((path) => before[path] !== after[path]);
  return paths.flatMap((path) => {
    const [old = [], next = []] = [before[path]?.split('\n'), after[path]?.split('\n')];
    const linesOf = (sign: string, items: string[], unchanged: ReadonlySet<string>): string[] =>
      items
        .filter((item) => !unchanged.has(item))
        .map((item) => `${sign} ${path}: ${item || '""'}`);
    const changed = [...linesOf('-', old, new Set(next)), ...linesOf('+', next, new Set(old))];
    if (changed.length > 0) return changed;
    return [...linesOf('-', old, new Set()), ...linesOf('+', next, new Set())];
  });
}

/** `apply` reads this form back. Without settings it is empty, because no line can follow `{}`. */
function yamlLines(texts: SettingTexts): string[] {
  if (Object.keys(texts).length === 0) return [];
  const document = new Document({});
  for (const [path, text] of Object.entries(texts))
    document.setIn(path.split('.'), text.includes('\n') ? text.split('\n') : text);
  return document.toString({ lineWidth: 0 }).trimEnd().split('\n');
}
