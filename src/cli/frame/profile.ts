// Reads a client profile: a YAML file with defaults for --url, --cacert, --cert and --key, and
// with the secret of the shared mail lists.

import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { reasonOf } from '../../base/errors.js';
import { decodeText } from '../../base/text/text-encoding.js';
import { parseStoreUrl, type StoreAddress } from '../../client/connection/store-url.js';
import { CliError } from './errors.js';

export interface ClientProfile {
  readonly url: string;
  readonly address: StoreAddress;
  /** Absolute paths. */
  readonly files: {
    readonly cacert?: string;
    readonly cert?: string;
    readonly key?: string;
    readonly lists_secret_file?: string;
  };
}

const FILE_KEYS = ['cacert', 'cert', 'key', 'lists_secret_file'];

/** Rejects with CliError. Errors never quote the file, which contains a password. */
export async function readProfile(path: string): Promise<ClientProfile> {
  const { parseDocument } = await import('yaml');
  try {
    const document = parseDocument(decodeText(readFileSync(path)));
    const [error] = document.errors;
    if (error !== undefined) throw new Error(`invalid YAML in line ${error.linePos?.[0].line}`);
    const { url, ...others }: Record<string, unknown> = document.toJS() ?? {};
    const entries = Object.entries(others);
    const isValid = entries.every(
      ([key, file]) => FILE_KEYS.includes(key) && typeof file === 'string',
    );
    if (typeof url !== 'string' || !isValid) {
      throw new Error(
        'expected url, and optionally the paths cacert, cert, key and lists_secret_file',
      );
    }
    const address = parseStoreUrl(url);
    if (typeof address === 'string') throw new Error(address);
    const files = entries.map(([key, file]) => [key, resolve(dirname(path), String(file))]);
    return { url, address, files: Object.fromEntries(files) };
  } catch (error) {
    throw new CliError(`profile ${path}: ${reasonOf(error)}`);
  }
}
