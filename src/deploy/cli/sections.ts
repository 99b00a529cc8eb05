// Lists the subcommands for deployments, in the order of --help.

import type { HelpSection } from '../../cli/frame/subcommand.js';
import { DEPLOY_SUBCOMMAND } from './deploy.js';
import { INIT_SUBCOMMANDS } from './init.js';

export const DEPLOY_SECTION: HelpSection = {
  heading: 'Deployment:',
  parents: { init: 'generate a production deployment, and rotate its credentials' },
  subcommands: [...INIT_SUBCOMMANDS, DEPLOY_SUBCOMMAND],
};
