// Clients and recipients that skip greylisting, from the settings and from postgrey's whitelist
// files. Unlike smtp.allow, an exemption lifts no rate limit and never trusts the sender address.

import { reasonOf } from '../../base/errors.js';
import { asciiText } from '../../base/text/text-encoding.js';
import type { Kind } from '../../config/kinds.js';
import { ConfigError, InvalidValue } from '../../config/problem.js';
import { readSmallFile } from '../../platform/files/small-file.js';
import { AccessList, type AccessListEntry } from '../address/access-list.js';
import { domainOf } from '../address/domains.js';
import { tagPrefixes } from '../address/tags.js';
import { formatWarnings, type LineWarning, listLines } from '../list-file.js';
import { exemptClient, exemptRecipient } from './postgrey-entries.js';

/** The settings that list exemption files, and their names in the configuration. */
export const EXEMPTION_FILES = {
  greylistClientFiles: 'smtp.greylist_exempt.client_files',
  greylistRecipientFiles: 'smtp.greylist_exempt.recipient_files',
};
type FileSetting = keyof typeof EXEMPTION_FILES;

interface ExemptionSettings extends Readonly<Record<FileSetting, readonly string[]>> {
  readonly greylistClients: readonly (AccessListEntry | RegExp)[];
}

const FILE_BYTES_MAX = 4 * 1024 * 1024;

export class GreylistExemptions {
  /** Warnings about skipped lines, as `path:line: message`. */
  readonly warnings: string[] = [];
  readonly #clients: AccessList;
  readonly #clientPatterns: readonly RegExp[];
  readonly #recipients: ReadonlySet<string>;
  readonly #recipientDomains: AccessList;
  readonly #recipientPatterns: readonly RegExp[];

  /** Reads the files. Throws ConfigError. */
  constructor(config: ExemptionSettings) {
    const clients = [
      ...config.greylistClients,
      ...this.#readEntries(config, 'greylistClientFiles', exemptClient),
    ];
    this.#clients = new AccessList(
      clients.filter((one): one is AccessListEntry => !(one instanceof RegExp)),
    );
    this.#clientPatterns = clients.filter((one) => one instanceof RegExp);
    const recipients = this.#readEntries(config, 'greylistRecipientFiles', exemptRecipient);
    const names = recipients.filter((one) => typeof one === 'string');
    this.#recipients = new Set(['postmaster@', ...names]);
    this.#recipientDomains = new AccessList(names.filter((name) => !name.includes('@')));
    this.#recipientPatterns = recipients.filter((one) => one instanceof RegExp);
  }

  /** `clientName` is forward-confirmed, or empty. */
  covers(client: string, clientName: string, recipient: string): boolean {
    return (
      this.#clients.hasClient(client) || this.#hasName(clientName) || this.#hasRecipient(recipient)
    );
  }

  #hasName(name: string): boolean {
    if (name === '') return false;
    return this.#clients.hasDomain(name) || this.#clientPatterns.some((one) => one.test(name));
  }

  #hasRecipient(address: string): boolean {
    const domain = domainOf(address);
    const isListed = (local: string): boolean =>
      this.#recipients.has(`${local}@`) || this.#recipients.has(`${local}@${domain}`);
    return (
      tagPrefixes(address.replace(/@[^@]*$/, '').toLowerCase()).some(isListed) ||
      this.#recipientDomains.hasDomain(domain) ||
      this.#recipientPatterns.some((one) => one.test(address))
    );
  }

  #readEntries<T>(config: ExemptionSettings, setting: FileSetting, entry: Kind<T>): T[] {
    const entries: T[] = [];
    for (const path of config[setting]) {
      const warnings: LineWarning[] = [];
      for (const { number, text } of listLines(readWhitelist(setting, path), /#/)) {
        const parsed = entry.parse(text);
        if (!(parsed instanceof InvalidValue)) entries.push(parsed);
        else
          warnings.push({
            line: number,
            what: `skipped: ${parsed.what}; expected ${entry.expected}`,
          });
      }
      this.warnings.push(...formatWarnings(path, warnings));
    }
    return entries;
  }
}

function readWhitelist(setting: FileSetting, path: string): string {
  try {
    const bytes = readSmallFile(path, FILE_BYTES_MAX);
    if (bytes === null) throw new Error(`is larger than ${FILE_BYTES_MAX} bytes`);
    return asciiText(bytes);
  } catch (error) {
    // As in postgrey, the file for local additions is optional.
    if (path.endsWith('.local') && (error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw new ConfigError([`${EXEMPTION_FILES[setting]}: ${path}: ${reasonOf(error)}`]);
  }
}
