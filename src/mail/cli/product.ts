// Mail's part in the store's subcommands `status`, `doctor` and `restore`.

import type { CliProduct } from '../../cli/product.js';
import { MAIL_CHECKS } from '../diagnostics/checks.js';
import { mailKeyPrefix, NAMESPACE } from './namespace.js';
import { isBookkeepingKey } from './restore/bookkeeping-keys.js';

export const MAIL_PRODUCT: CliProduct = {
  namespaceOption: NAMESPACE,
  namespaceOf: mailKeyPrefix,
  checks: MAIL_CHECKS,
  isBookkeepingKey,
  skipMergeOption: {
    flags: '--skip-mail-lists',
    help: 'do not merge mail logins, DKIM keys and suppressions',
  },
  async openMerger(call, cluster) {
    // Loaded lazily, because other subcommands do not need the store's modules.
    const { ListMerger } = await import('./restore/list-merger.js');
    return new ListMerger(call, cluster);
  },
};
