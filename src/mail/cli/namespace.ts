// The option that names the prefix of the mail keys.

import { DEFAULT_MAIL_NAMESPACE } from '../../base/protocol/key-declarations.js';
import type { Flags, SubcommandOption } from '../../cli/frame/subcommand.js';

export const NAMESPACE: SubcommandOption = {
  flags: '--namespace <text>',
  help: `store.namespace of the mail nodes (default: ${DEFAULT_MAIL_NAMESPACE})`,
};

export function mailKeyPrefix({ namespace }: Flags): string {
  return String(namespace ?? DEFAULT_MAIL_NAMESPACE);
}
