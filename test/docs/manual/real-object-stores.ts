// Starts SeaweedFS or MinIO in a sandbox, whose network has only loopback. HELIOS_TEST_WEED and
// HELIOS_TEST_MINIO name the programs (npm run tool -- object-store).

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sandbox } from './sandbox.js';

const PORT = 8333;
const KEY = { accessKey: 'helios', secretKey: 'not-a-secret' };

export const STORE_VARIABLES = {
  AWS_ACCESS_KEY_ID: KEY.accessKey,
  AWS_SECRET_ACCESS_KEY: KEY.secretKey,
  AWS_ENDPOINT_URL: `http://127.0.0.1:${PORT}`,
};

export interface RealObjectStore {
  readonly name: string;
  readonly program: string | undefined;
  /** Returns the shell command that runs the store, with its files in `directory`. */
  readonly prepare: (program: string, directory: string) => string;
}

function prepareSeaweedFs(program: string, directory: string): string {
  const actions = ['Admin', 'Read', 'Write', 'List'];
  const identities = [{ name: 'helios', credentials: [KEY], actions }];
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities }));
  const network = '-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false';
  const s3 = `-s3 -s3.port=${PORT} -s3.port.iceberg=0 -s3.config=${directory}/s3.json`;
  return `${program} server ${network} -dir=${directory} -filer ${s3}`;
}

function prepareMinio(program: string, directory: string): string {
  const key = `MINIO_ROOT_USER=${KEY.accessKey} MINIO_ROOT_PASSWORD=${KEY.secretKey}`;
  const offline = 'MINIO_UPDATE=off MINIO_CALLHOME_ENABLE=off MINIO_BROWSER=off';
  const flags = `--address 127.0.0.1:${PORT} --certs-dir ${directory}/certs`;
  return `${key} ${offline} ${program} server ${flags} ${directory}/data`;
}

/** The stores whose programs the environment names. */
export const REAL_OBJECT_STORES: readonly RealObjectStore[] = [
  { name: 'SeaweedFS', program: process.env.HELIOS_TEST_WEED, prepare: prepareSeaweedFs },
  { name: 'MinIO', program: process.env.HELIOS_TEST_MINIO, prepare: prepareMinio },
].filter(({ program }) => program !== undefined);

/** Resolves once s3://bucket exists. `directory` must be able to load the package's modules. */
export async function startObjectStore(
  { program, prepare }: RealObjectStore,
  sandbox: Sandbox,
  directory: string,
): Promise<void> {
  const files = join(directory, 'store');
  mkdirSync(files);
  const found = await sandbox.run(`command -v ${program}`);
  if (found.status !== 0) throw new Error(`${program} is missing: see test/README.md`);
  await sandbox.run(`${prepare(program!, files)} >store.log 2>&1 &`);
  const script = join(directory, 'make-bucket.cjs');
  const client = { accessKeyId: KEY.accessKey, secretAccessKey: KEY.secretKey, service: 's3' };
  writeFileSync(
    script,
    `const { AwsClient } = require('aws4fetch');
    new AwsClient(${JSON.stringify({ ...client, retries: 0 })})
      .fetch('${STORE_VARIABLES.AWS_ENDPOINT_URL}/bucket', { method: 'PUT' })
      .then((reply) => console.log(reply.status), () => console.log('not yet'));`,
  );
  await sandbox.until(`node ${script}`, /^200$/m);
}
