// Which settings of an SMTP node a reload changes. Changes also apply to open sessions.

import { type MailConfig, type MailSettings, mailSettings } from './settings.js';
import { planStoreReload, type StoreReloadPlan } from './store-reload.js';

export function planMailReload(
  before: MailConfig,
  next: MailConfig,
): StoreReloadPlan<MailSettings> {
  return planStoreReload(mailSettings, before, next);
}
