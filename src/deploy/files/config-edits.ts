// Changes a node's configuration file in memory, usually for the copy that its host gets.

import { type Document, isMap, isScalar, parseDocument } from 'yaml';
import { decodeText } from '../../base/text/text-encoding.js';
import { normalizeWhitespace } from '../../config/yaml-file.js';
import { MAIL } from '../../mail/settings/settings.js';
import { ATLASD, atlasSettings } from '../../store/settings/atlas-settings.js';
import { configFileOf, textIn } from '../hosts/protocol.js';
import type { NodeFolder } from './node-folder.js';
import { NodeSettings } from './node-settings.js';

type ConfiguredNode = Pick<NodeFolder, 'service' | 'isStore' | 'files' | 'settings'>;

const CAP_COMMENT = ' Set by helios-cli deploy until the upgrade is final.';

/** A lower cap in the operator's file takes precedence. */
export function withLevelCap<Node extends ConfiguredNode>(node: Node, level: number | null): Node {
  if (level === null || !node.isStore) return node;
  const { path } = atlasSettings.maxFeatureLevel;
  if (node.settings.levelCap <= level) return node;
  return edited(node, (document) => {
    removeKeys(document.contents, '', [path]);
    const value = document.createNode(String(level));
    value.comment = CAP_COMMENT;
    // At the end, so that errors name the same lines as in the operator's file.
    document.set(path, value);
  });
}

export function hasLevelCap({ files, service }: ConfiguredNode): boolean {
  return textIn(files, configFileOf(service)).includes(CAP_COMMENT);
}

/** Undoes withLevelCap(). */
export function withoutLevelCap<Node extends ConfiguredNode>(node: Node): Node {
  return hasLevelCap(node) ? withoutKeys(node, [atlasSettings.maxFeatureLevel.path]) : node;
}

/** Adds public keys to those that the node encrypts its backups to. */
export function withRecipients<Node extends ConfiguredNode>(
  node: Node,
  recipients: readonly string[],
): Node {
  if (recipients.length === 0) return node;
  const { path } = atlasSettings.backupRecipients;
  const present = node.settings.value(atlasSettings.backupRecipients);
  const added = recipients.filter((each) => !present.includes(each));
  if (added.length === 0) return node;
  return edited(node, (document) => {
    removeKeys(document.contents, '', [path]);
    document.setIn(path.split('.'), document.createNode([...present, ...added], { flow: true }));
  });
}

export function withoutKeys<Node extends ConfiguredNode>(
  node: Node,
  paths: readonly string[],
): Node {
  return edited(node, (document) => removeKeys(document.contents, '', paths));
}

/** The keys that an older program's -check-config rejects, although this version knows them. */
export function newerKeysIn(errors: string, { isStore }: ConfiguredNode): string[] {
  const known = [...(isStore ? ATLASD : MAIL).byPath.keys()];
  return [...errors.matchAll(/:\d+:\d+: ([\w.-]+): unknown key/g)]
    .map(([, path]) => path!)
    .filter((path) => known.some((each) => each === path || each.startsWith(`${path}.`)));
}

function edited<Node extends ConfiguredNode>(node: Node, edit: (document: Document) => void): Node {
  const path = configFileOf(node.service);
  const source = normalizeWhitespace(decodeText(Buffer.from(node.files[path]!, 'base64')));
  // The failsafe schema keeps values such as 0600 as they are written.
  const document = parseDocument(source, { schema: 'failsafe', logLevel: 'silent' });
  // The host's -check-config explains what is wrong with the file.
  if (document.errors.length > 0 || !isMap(document.contents)) return node;
  edit(document);
  const contents = Buffer.from(document.toString({ lineWidth: 0 })).toString('base64');
  const files = { ...node.files, [path]: contents };
  return { ...node, files, settings: new NodeSettings(node.service, files) };
}

/** A key may contain dots, so `a: { b: 1 }` and `a.b: 1` have the same path. */
function removeKeys(section: unknown, prefix: string, paths: readonly string[]): void {
  if (!isMap(section)) return;
  section.items = section.items.filter(({ key, value }) => {
    const path = `${prefix}${isScalar(key) ? key.value : key}`;
    removeKeys(value, `${path}.`, paths);
    return !paths.includes(path);
  });
}
