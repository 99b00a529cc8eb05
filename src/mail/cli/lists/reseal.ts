// `smtp reseal`: encrypts the logins, domains and settings with the first lists.secret.

import { actionText } from '../../../base/reports/audit-text.js';
import { pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import {
  type Answer,
  type CliCall,
  STATUS,
  type Subcommand,
} from '../../../cli/frame/subcommand.js';
import { lookAtCluster } from '../../../client/coordination/cluster.js';
import { policyPrefix } from '../../../client/coordination/refusals.js';
import { prepareChange } from '../../admin/list-access.js';
import { secretIdsOf } from '../../lists/followers.js';
import { LIST_KINDS } from '../../lists/sealed-store.js';
import { NAMESPACE } from '../namespace.js';
import { openSealed } from './list-access.js';

const CONCURRENT_WRITES = 16;

export const RESEAL_SUBCOMMAND: Subcommand = {
  name: 'smtp reseal',
  help: 'encrypt the logins, domains and shared settings with the first lists.secret',
  options: [NAMESPACE],
  audit: (_, given) => actionText('reseal mail logins and domains', given),
  run: reseal,
};

async function reseal({ session, given }: CliCall): Promise<Answer> {
  const access = await openSealed(session, given);
  await prepareChange(access);
  const { sealed, nodes } = access;
  const secretId = sealed.sealer.ids[0]!;
  const policy = await lookAtCluster(access.store, policyPrefix(access.namespace));
  const behind = [...nodes, ...policy.nodes].filter((node) => {
    const ids = secretIdsOf(node);
    return node.isRunning && ids.length > 0 && !ids.includes(secretId);
  });
  if (behind.length > 0) {
    const names = behind.map(({ id }) => id).join(', ');
    throw new CliError(`add the new secret to lists.secret and reload these nodes first: ${names}`);
  }
  let changed = 0;
  const unreadable: string[] = [];
  for (const kind of LIST_KINDS) {
    const records = (await sealed.readStored(kind, await sealed.allFields())).entries();
    const work = async (): Promise<void> => {
      for (const [name, stored] of records) {
        if (stored.record === 'unreadable') unreadable.push(`${kind} ${name}`);
        else if (stored.secretId === secretId) continue;
        else if (await sealed.update(kind, name, (same) => same, secretId)) changed += 1;
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_WRITES }, work));
  }
  const isDone = unreadable.length === 0;
  return {
    lines: [
      `Resealed ${pluralize(changed, 'record')}.`,
      ...unreadable.map((name) => `No secret decrypts the ${name}.`),
      ...(isDone ? ['Only older backups still need the other secrets.'] : []),
    ],
    data: { changed, unreadable },
    status: isDone ? STATUS.done : STATUS.failed,
  };
}
