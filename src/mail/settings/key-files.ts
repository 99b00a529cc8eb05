// Reads the files that settings refer to: certificates, keys, recipients and allowlists.

import { createPrivateKey, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import { asciiText, decodeTextLossily } from '../../base/text/text-encoding.js';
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
    clientCertificate: readKeyPair(config, 'nextHop', mailSettings.nextHopCert.path),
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

export function readKeyFiles(config: Pick<MailConfig, PemSetting | 'storeVerify'>) {
  return { tls: readKeyPair(config, 'tls', 'smtp.tls'), storeTls: readStoreFiles(config) };
}

export function readStoreFiles(config: Pick<MailConfig, StorePem | 'storeVerify'>): StoreTls {
  const ca = readIfSet(config.storeCa, 'storeCa');
  const cert = readIfSet(config.storeCert, 'storeCert');
  const key = readIfSet(config.storeKey, 'storeKey');
  checkPem({ cert, key, ca }, 'store.tls');
  return { ca, cert, key, verify: config.storeVerify };
}

function readIfSet(path: string | null, name: keyof typeof mailSettings): string | undefined {
  return path === null ? undefined : readText(path, mailSettings[name].path);
}

function readKeyPair<Use extends 'tls' | 'nextHop'>(
  config: Record<`${Use}${'Cert' | 'Key'}`, string | null>,
  use: Use,
  path: string,
): { cert: string; key: string } | null {
  const cert = readIfSet(config[`${use}Cert`], `${use}Cert`);
  const key = readIfSet(config[`${use}Key`], `${use}Key`);
  if (cert === undefined || key === undefined) return null;
  checkPem({ cert, key }, path);
  return { cert, key };
}

function readNextHopCa(config: MailConfig): string | undefined {
  const ca = readIfSet(config.nextHopCa, 'nextHopCa');
  if (ca !== undefined) checkPem({ ca }, mailSettings.nextHopCa.path);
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
function checkPem(files: SecureContextOptions, path: string): void {
  try {
    createSecureContext(files);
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
