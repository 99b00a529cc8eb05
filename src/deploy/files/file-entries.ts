// Splits a node's files into entries that operators edit independently: settings, list items, users
// and lines. Comments, order and formatting are not part of any entry.

import { createHash } from 'node:crypto';
import { parseDocument } from 'yaml';
import { asciiText } from '../../base/text/text-encoding.js';
import { normalizeWhitespace } from '../../config/yaml-file.js';
import { CONFIG_DIRECTORY, type FileSet, isGenerated, UNIT_DIRECTORY } from '../hosts/protocol.js';

/** A longer file is one entry, which bounds the size of a host's history. */
const LINES_MAX = 2_000;
const CREDENTIAL_FILE = /\.(?:pem|crt|key|secret|url)$/;

export interface FileEntry {
  readonly path: string;
  /** For messages. It contains no secret. */
  readonly label: string;
  /** A hash. */
  readonly value: string;
  /** A `password` is one of a user's passwords, and a `credential` any other secret. */
  readonly kind: 'setting' | 'credential' | 'password';
}

interface FilePart {
  /** Identifies the part within its file. */
  readonly key: string;
  /** Empty if the key may be secret. */
  readonly name: string;
  readonly value: string;
  readonly kind: FileEntry['kind'];
}

/** The keys are hashes. */
export function entriesOf(files: FileSet): Map<string, FileEntry> {
  const entries = new Map<string, FileEntry>();
  for (const [path, contents] of Object.entries(files)) {
    if (isGenerated(path)) continue;
    const file = path.replace(CONFIG_DIRECTORY, 'etc').replace(UNIT_DIRECTORY, 'systemd');
    for (const { key, name, value, kind } of partsOf(path, contents)) {
      const id = hashOf(`${path}\n${key}`);
      // A unit may repeat a directive.
      const values = `${entries.get(id)?.value ?? ''}${value}`;
      const label = name === '' ? file : `${name} in ${file}`;
      entries.set(id, { path, label, value: hashOf(values), kind });
    }
  }
  return entries;
}

function partsOf(path: string, contents: string): FilePart[] {
  const text = asciiText(Buffer.from(contents, 'base64'));
  const lines = text
    .split('\n')
    .map((line) => line.trim().replace(/\s+/g, ' '))
    .filter((line) => !/^(?:$|[#;])/.test(line));
  if (CREDENTIAL_FILE.test(path))
    return [{ key: '', name: '', value: lines.join('\n') || contents, kind: 'credential' }];
  if (lines.length > LINES_MAX) return [{ key: '', name: '', value: contents, kind: 'setting' }];
  if (path.endsWith('.acl')) return lines.flatMap(userParts);
  if (/\.ya?ml$/.test(path)) {
    const document = parseDocument(normalizeWhitespace(text), { schema: 'failsafe' });
    if (document.errors.length === 0) return yamlParts(document.toJS(), '', '');
  }
  const kind = path.endsWith('.env') ? 'credential' : 'setting';
  // A file of one word is usually a password, which is replaced and not extended.
  if (lines.length === 1 && !/[ =@]/.test(lines[0]!))
    return [{ key: '', name: '', value: lines[0]!, kind }];
  return lines.map((line) => {
    const key = /^[^\s=]*/.exec(line)![0];
    return { key, name: path.startsWith(UNIT_DIRECTORY) ? key : '', value: line, kind };
  });
}

function userParts(line: string): FilePart[] {
  const [, user = '', ...rules] = line.split(' ');
  const passwords = rules.filter((rule) => /^[>#]/.test(rule)).sort();
  const others = rules.filter((rule) => !passwords.includes(rule)).join(' ');
  const name = `the passwords of the user ${user}`;
  return [
    { key: user, name: `the user ${user}`, value: others, kind: 'setting' },
    { key: `${user} >`, name, value: passwords.join(' '), kind: 'credential' },
    ...passwords.map(
      (password): FilePart => ({ key: `${user} ${password}`, name, value: '', kind: 'password' }),
    ),
  ];
}

/** A list item is identified by its value, or by the value of its first property. */
function yamlParts(value: unknown, key: string, name: string): FilePart[] {
  if (Array.isArray(value)) {
    return value.flatMap((item) => {
      const first = typeof item === 'object' && item !== null ? Object.values(item)[0] : item;
      return yamlParts(item, `${key}[${JSON.stringify(first)}]`, name);
    });
  }
  if (typeof value !== 'object' || value === null)
    return [{ key, name, value: String(value), kind: 'setting' }];
  return Object.entries(value).flatMap(([property, inner]) =>
    yamlParts(inner, `${key}.${property}`, name === '' ? property : `${name}.${property}`),
  );
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, 16);
}
