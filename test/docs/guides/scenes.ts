// The public documents that describe what Helios delivers, grouped by the cluster they run on.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';
import { MAIL, MAIL_FILES } from './elemta.js';
import { CLUSTER, FLAGS } from './helios.js';
import type { Line } from './line.js';
import { JOINING_FILES, MIGRATION, QUEUES } from './rivetq.js';
import { WEB } from './web-guide.js';
import { ZETIAN } from './zetian.js';

/** The guide's configuration files equal ours, except for the client port. */
const CLUSTER_FILES = Object.fromEntries(
  [1, 2, 3].map((number) => {
    const name = `cluster-node${number}.yaml`;
    const text = readFileSync(join(REPOSITORY, 'cluster-configs', name), 'utf8');
    return [name, text.replace(/^ {2}listen: ":63\d\d"\n/m, '')];
  }),
);

/** Documents that can share a cluster, and the files that they show. */
interface Scene {
  readonly files: Readonly<Record<string, string>>;
  readonly documents: Readonly<Record<string, readonly Line[]>>;
}

export const SCENES: readonly Scene[] = [
  {
    files: MAIL_FILES,
    documents: {
      'Multinode Deployment Guide (Elemta)': MAIL,
      'Multi-Node Setup Guide': WEB,
      'Clustering (Zetian)': ZETIAN,
    },
  },
  {
    files: CLUSTER_FILES,
    documents: { 'Helios Multi-Node Cluster Configuration': [...CLUSTER, ...FLAGS] },
  },
  { files: JOINING_FILES, documents: { 'RivetQ Clustering Guide': [...QUEUES, ...MIGRATION] } },
];

export const DOCUMENTS = SCENES.flatMap(({ documents }) => Object.entries(documents));
