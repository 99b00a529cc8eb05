// The option that names the prefix of the mail keys.

import type { Flags, SubcommandOption } from '../../cli/frame/subcommand.js';

export const NAMESPACE: SubcommandOption = {
  flags: '--namespace <text>',
  help: 'store.namespace of the mail nodes (default: helios:mail:)',
};

export function mailKeyPrefix({ namespace }: Flags): string {
  return String(namespace ?? 'helios:mail:');
}
