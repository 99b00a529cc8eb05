// `deploy` names the clear text in a bucket, for which only the hosts have credentials.

import { appendFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { newBackupKey } from '../../../src/cli/admin/backup-keys.js';
import { startAlone } from '../../harness/daemon.js';
import { ObjectStore } from '../../harness/object-store.js';
import { hasPrograms } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { cli } from '../../integration/cli/run-cli.js';
import { ModelSite } from './hosts.js';
import { ADDRESSES, connectTo, installVersion } from './workstation.js';

const BUCKET = 's3://bucket/helios';

it.skipIf(!hasPrograms('openssl'))(
  'deploy warns once of each upgrade backup that is in clear text, if encryption is on',
  async () => {
    const root = temporaryDirectory();
    const [store, node] = await Promise.all([ObjectStore.start(), startAlone(`${root}/data`)]);
    onTestFinished(async () => {
      vi.restoreAllMocks();
      await Promise.all([store.stop(), node.kill()]);
    });
    const { recipient } = await newBackupKey();
    const backUp = (folder: string, ...flags: string[]) =>
      cli(['-p', String(node.port), 'backup', `--to=${BUCKET}${folder}`, ...flags], store.env);
    await backUp('/before-0.8.0');
    await backUp('/before-0.9.0', `--recipient=${recipient}`);
    await backUp('', `--recipient=${recipient}`);

    const site = new ModelSite();
    const { code, out, error } = await cli(['backup', 'list', `--from=${BUCKET}`], store.env);
    site.cliResults.set(`backup list --from=${BUCKET}`, { status: code, out, error });
    connectTo(site);
    installVersion('0.9.0');
    await cli(['init', ...ADDRESSES, `--backup-to=${BUCKET}`, `--dir=${root}/site`]);
    const warnings = async (): Promise<string[]> => {
      const result = await cli(['deploy', `--dir=${root}/site`]);
      expect(result.code, result.error).toBe(0);
      return result.error.split('\n').filter((line) => line.includes('clear text'));
    };
    expect(await warnings()).toEqual([]);
    for (const id of ['node-1', 'node-2', 'node-3'])
      appendFileSync(
        `${root}/site/${id}/etc/atlasd.yaml`,
        `atlas.backup_recipients: ${recipient}\n`,
      );
    expect(await warnings()).toEqual([expect.stringContaining(`${BUCKET}/before-0.8.0/`)]);
  },
);
