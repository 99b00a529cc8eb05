// Reads the files that settings refer to: certificates, keys, recipients and allowlists.

import { createPrivateKey, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import { asciiText, decodeTextLossily } from '../../base/text-encoding.js';
import type { StoreTls } from '../../client/connection/store.js';
import { ConfigError, InvalidValue } from '../../config/problem.js';
import { aliasKind, parseAliasTable } from '../address/alias-syntax.js';
import { RecipientAliases } from '../address/aliases.js';
import { parseRewriteTable, rewriteRuleKind, SenderRewriter } from '../address/sender-rewriting.js';
import { localDomainsOf } from '../address/table-lookup.js';
import { GreylistExemptions } from '../limits/greylist-exemptions.js';
import { type DkimKey, isSigningKey } from '../message/dkim.js';
import { type FileContents, readRecipientFile } from '../recipients/recipient-file.js';
import { type MailConfig, mailSettings } from './settings.js';

type StorePem = 'storeCa' | 'storeCert' | 'storeKey';
type PemSetting = 'tlsCert' | 'tlsKey' | StorePem;

export const EXPECTED_DKIM_KEY =
  'expected a private key in PEM: Ed25519, or RSA of at least 1024 bits';

/** Reads every configured file. Like the functions below, it throws ConfigError. */
export function readFiles(config: MailConfig) {
  return {
    ...readKeyFiles(config),
    nextHopCa: readNextHopCa(config),
    clientCertificate: readClientCertificate(config),
    dkimKeys: readDkimKeys(config),
    rewriter: readRewriter(config),
    aliases: readAliases(config),
    recipientFile: readRecipients(config),
    greylistExemptions: new GreylistExemptions(config),
  };
}

function readRewriter(config: MailConfig): SenderRewriter {
  const { path } = mailSettings.rewriteFiles;
  const fromFiles = config.rewriteFiles.flatMap((file) => {
    const rules = parseRewriteTable(readText(file, path));
    if (!(rules instanceof InvalidValue)) return rules;
    throw new ConfigError([
      `${path}: ${file}: ${rules.what}; expected ${rewriteRuleKind.expected}`,
    ]);
  });
  return new SenderRewriter([...config.rewriteSenders, ...fromFiles], localDomainsOf(config));
}

function readAliases(config: MailConfig): RecipientAliases {
  const { path } = mailSettings.aliasFiles;
  const fromFiles = config.aliasFiles.flatMap((file) => {
    const rules = parseAliasTable(readText(file, path, decodeTextLossily), file);
    if (!(rules instanceof InvalidValue)) return rules;
    throw new ConfigError([`${path}: ${file}: ${rules.what}; expected ${aliasKind.expected}`]);
  });
  const rules = [...config.aliases, ...fromFiles];
  const aliases = new RecipientAliases(rules, config.redirectTo, localDomainsOf(config));
  const problem = aliases.findProblem();
  if (problem !== null) throw new ConfigError([problem]);
  return aliases;
}

function readRecipients({ recipientFile: path }: MailConfig): FileContents | null {
  try {
    return path === null ? null : readRecipientFile(path);
  } catch (error) {
    const setting = mailSettings.recipientFile.path;
    throw new ConfigError([`${setting}: ${path}: ${reasonOf(error)}`]);
  }
}

export function readKeyFiles(config: Pick<MailConfig, PemSetting | 'storeVerify'>): {
  tls: { cert: string; key: string } | null;
  storeTls: StoreTls;
} {
  const cert = readIfSet(config.tlsCert, 'tlsCert');
  const key = readIfSet(config.tlsKey, 'tlsKey');
  checkPem(cert, key, undefined, 'smtp.tls');
  const tls = cert === undefined || key === undefined ? null : { cert, key };
  return { tls, storeTls: readStoreFiles(config) };
}

export function readStoreFiles(config: Pick<MailConfig, StorePem | 'storeVerify'>): StoreTls {
  const ca = readIfSet(config.storeCa, 'storeCa');
  const cert = readIfSet(config.storeCert, 'storeCert');
  const key = readIfSet(config.storeKey, 'storeKey');
  checkPem(cert, key, ca, 'store.tls');
  return { ca, cert, key, verify: config.storeVerify };
}

function readIfSet(path: string | null, name: keyof typeof mailSettings): string | undefined {
  return path === null ? undefined : readText(path, mailSettings[name].path);
}

function readClientCertificate(config: MailConfig): { cert: string; key: string } | null {
  const cert = readIfSet(config.nextHopCert, 'nextHopCert');
  const key = readIfSet(config.nextHopKey, 'nextHopKey');
  if (cert === undefined || key === undefined) return null;
  checkPem(cert, key, undefined, mailSettings.nextHopCert.path);
  return { cert, key };
}

function readNextHopCa({ nextHopCa: path }: MailConfig): string | undefined {
  if (path === null) return undefined;
  const setting = mailSettings.nextHopCa.path;
  const ca = readText(path, setting);
  checkPem(undefined, undefined, ca, setting);
  return ca;
}

export function readDkimKeys({ dkimKeys }: MailConfig): DkimKey[] {
  const { path } = mailSettings.dkimKeys;
  return dkimKeys.map(({ domain, selector, file }) => {
    const privateKey = parseSigningKey(readText(file, path));
    if (privateKey === null) {
      throw new ConfigError([`${path}: ${file} is not a usable key; ${EXPECTED_DKIM_KEY}`]);
    }
    return { domain, selector, privateKey };
  });
}

export function parseSigningKey(pem: string): KeyObject | null {
  try {
    const key = createPrivateKey(pem);
    return isSigningKey(key) ? key : null;
  } catch {
    return null;
  }
}

/** Reports invalid files at start instead of at the first handshake. */
function checkPem(
  cert: string | undefined,
  key: string | undefined,
  ca: string | undefined,
  path: string,
): void {
  try {
    createSecureContext({ cert, key, ca });
  } catch (error) {
    const expectation = 'expected PEM files with a matching key and certificate';
    throw new ConfigError([`${path}: ${reasonOf(error)}; ${expectation}`]);
  }
}

function readText(path: string, what: string, decode = asciiText): string {
  try {
    return decode(readFileSync(path));
  } catch (error) {
    throw new ConfigError([`${what}: cannot read it: ${reasonOf(error)}`]);
  }
}
