// Remembers every node that a deployment has had, as its files were last generated. The difference
// from the inventory tells which files must change, and which nodes `deploy` must remove.

import { z } from 'zod';
import type { DeploymentDirectory } from './directory.js';
import { type InventoryNode, NODE_ROLES } from './inventory.js';

export const RECORDS_FILE = 'private/nodes.json';

export interface NodeRecord extends InventoryNode {
  /** A node is `leaving` from its removal in the inventory until a deployment has retired it. */
  readonly state: 'listed' | 'leaving' | 'retired';
  /** Where a store node was before an edit of its address, until it is deployed at the new one. */
  readonly movedFrom?: Pick<InventoryNode, 'host' | 'login'> | undefined;
}

const recordsSchema = z.array(
  z.object({
    id: z.string(),
    host: z.string(),
    login: z.string(),
    role: z.enum(NODE_ROLES),
    shard: z.number(),
    state: z.enum(['listed', 'leaving', 'retired']),
    movedFrom: z.object({ host: z.string(), login: z.string() }).optional(),
  }),
);

/** Throws CliError. */
export function readNodeRecords(directory: DeploymentDirectory): NodeRecord[] {
  return directory.readJson(RECORDS_FILE, recordsSchema);
}

export function stageNodeRecords(
  directory: DeploymentDirectory,
  records: readonly NodeRecord[],
): void {
  directory.stage(RECORDS_FILE, `${JSON.stringify(records, null, 2)}\n`);
}
