// The guides that Helios is checked against, grouped by the cluster that they run on.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';
import { ELEMTA_CHECKS, ELEMTA_FILES } from './elemta.js';
import { CLUSTER_CHECKS, FLAG_CHECKS } from './helios.js';
import type { GuideCheck } from './line.js';
import { RIVETQ_CHECKS, RIVETQ_FILES, RIVETQ_MIGRATION_CHECKS } from './rivetq.js';
import { WEB_CHECKS } from './web-guide.js';
import { ZETIAN_CHECKS } from './zetian.js';

/** The guide's configuration files equal ours, except for the client port. */
const CLUSTER_FILES = Object.fromEntries(
  [1, 2, 3].map((number) => {
    const name = `cluster-node${number}.yaml`;
    const text = readFileSync(join(REPOSITORY, 'cluster-configs', name), 'utf8');
    return [name, text.replace(/^ {2}listen: ":63\d\d"\n/m, '')];
  }),
);

/** Guides that share a sandbox, and the configuration files that they need. */
interface GuideGroup {
  readonly files: Readonly<Record<string, string>>;
  readonly documents: Readonly<Record<string, readonly GuideCheck[]>>;
}

export const GUIDE_GROUPS: readonly GuideGroup[] = [
  {
    files: ELEMTA_FILES,
    documents: {
      'Multinode Deployment Guide (Elemta)': ELEMTA_CHECKS,
      'Multi-Node Setup Guide': WEB_CHECKS,
      'Clustering (Zetian)': ZETIAN_CHECKS,
    },
  },
  {
    files: CLUSTER_FILES,
    documents: { 'Helios Multi-Node Cluster Configuration': [...CLUSTER_CHECKS, ...FLAG_CHECKS] },
  },
  {
    files: RIVETQ_FILES,
    documents: { 'RivetQ Clustering Guide': [...RIVETQ_CHECKS, ...RIVETQ_MIGRATION_CHECKS] },
  },
];

export const DOCUMENTS = GUIDE_GROUPS.flatMap(({ documents }) => Object.entries(documents));
