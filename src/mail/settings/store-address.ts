// Combines `store.url` and `store.password`.

import type { StoreAddress } from '../../client/connection/store-url.js';
import type { MailConfig } from './settings.js';

export function storeAddressOf(
  config: Pick<MailConfig, 'storeUrl' | 'storePassword'>,
): StoreAddress {
  return { ...config.storeUrl, password: config.storePassword ?? config.storeUrl.password };
}
