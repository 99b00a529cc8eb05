// The scripts that the rate limits of a mail program run.

import { script } from '../../client/jobs/lua.js';
import * as lua from '../lua/texts.js';

export { refundUnits, takeUnits } from '../../client/limits/scripts.js';

export const renewUnits = script('limits_renew', lua.renewUnits);
