// The helios-cli entry point: passes the subcommands of all products to the frame.

import { runProgram } from '../cli/frame/program.js';
import type { Terminal } from '../cli/frame/terminal.js';
import { clusterSection, JOB_SECTION, storeSections } from '../cli/sections.js';
import { DEPLOYMENT_BACKUPS } from '../deploy/backup/deployment-backups.js';
import { DEPLOY_SECTION } from '../deploy/cli/sections.js';
import { MAIL_PRODUCT } from '../mail/cli/product.js';
import { mailSections } from '../mail/cli/sections.js';

export { terminalOn } from '../cli/frame/terminal.js';
export { askLine } from '../platform/terminal.js';

const SECTIONS = [
  clusterSection(MAIL_PRODUCT),
  DEPLOY_SECTION,
  ...storeSections(MAIL_PRODUCT, DEPLOYMENT_BACKUPS),
  ...mailSections(DEPLOYMENT_BACKUPS),
  JOB_SECTION,
];

/** Executes a command line and resolves with the exit status. */
export function runCli(args: readonly string[], terminal: Terminal): Promise<number> {
  return runProgram(SECTIONS, args, terminal);
}
