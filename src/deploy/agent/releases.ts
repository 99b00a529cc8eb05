// The copies of the package on a host. Each program is a link into one of them, so a store node and
// a mail node on the same host are upgraded separately, and a running process keeps its files.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { type FileSet, SERVICE_PATH, SERVICES, UNIT_DIRECTORY } from '../hosts/protocol.js';
import { listDirectory, outputOf, readText, syncDirectory, unlessMissing } from './system.js';

const RELEASES = '/opt/helios/releases';
/** First in systemd's search path, and npm never installs there. */
const LINKS = '/usr/local/sbin';
const PROGRAMS = [...SERVICES, 'helios-cli'];

export function releasePath(release: string): string {
  return `${RELEASES}/${release}`;
}

export function programIn(release: string, program: string): string {
  return `${releasePath(release)}/bin/${program}`;
}

export function listReleases(): string[] {
  return listDirectory(RELEASES).filter((name) => !name.startsWith('.'));
}

/** Empty if the program is not a link into a release. */
export function linkedRelease(program: string): string {
  const target = linkTarget(program);
  return listReleases().find((release) => target === programIn(release, program)) ?? '';
}

export function packRelease(release: string): string {
  const files: Record<string, string> = {};
  const add = (folder: string): void => {
    for (const entry of readdirSync(join(releasePath(release), folder), { withFileTypes: true })) {
      const name = join(folder, entry.name);
      if (entry.isDirectory()) add(name);
      else files[name] = readFileSync(join(releasePath(release), name), 'base64');
    }
  };
  add('');
  return gzipSync(JSON.stringify(files), { level: 1 }).toString('base64');
}

export function unpackRelease(archive: string, directory: string): void {
  const files: FileSet = JSON.parse(gunzipSync(Buffer.from(archive, 'base64')).toString());
  rmSync(directory, { recursive: true, force: true });
  for (const [name, contents] of Object.entries(files)) {
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, contents, {
      encoding: 'base64',
      mode: name.startsWith('bin/') ? 0o755 : 0o644,
    });
  }
}

/** Moves an unpacked release into place once it is on disk. */
export async function publishRelease(directory: string, release: string): Promise<void> {
  await outputOf('sync', '--file-system', directory);
  mkdirSync(RELEASES, { recursive: true });
  try {
    renameSync(directory, releasePath(release));
  } catch (error) {
    // The agent of the host's other node may have been faster.
    if (!existsSync(releasePath(release))) throw error;
  }
  syncDirectory(RELEASES);
}

export function linkTarget(program: string): string | null {
  return unlessMissing(() => readlinkSync(`${LINKS}/${program}`));
}

/** A null target removes the link, which uncovers a program that npm installed. */
export function setLink(program: string, target: string | null): void {
  if (linkTarget(program) === target) return;
  const temporary = `${LINKS}/.${program}`;
  mkdirSync(LINKS, { recursive: true });
  if (target === null) rmSync(`${LINKS}/${program}`);
  else {
    rmSync(temporary, { force: true });
    symlinkSync(target, temporary);
    renameSync(temporary, `${LINKS}/${program}`);
  }
  syncDirectory(LINKS);
}

/** The version of the program that systemd would start; empty if it is unknown. */
export function installedVersion(program: string): string {
  const path = SERVICE_PATH.split(':')
    .map((directory) => `${directory}/${program}`)
    .find((each) => existsSync(each));
  const manifest =
    path === undefined ? '' : readText(join(realpathSync(path), '../../package.json'));
  return manifest === '' ? '' : String(JSON.parse(manifest).version);
}

/** Links the programs that are not services on this host. A null release removes those links. */
export function linkOtherPrograms(release: string | null): void {
  for (const program of PROGRAMS) {
    if (existsSync(`${UNIT_DIRECTORY}/${program}.service`)) continue;
    setLink(program, release === null ? null : programIn(release, program));
  }
}

/** Removes the unlinked releases, except `fallback`. */
export function pruneReleases(fallback: string | null): void {
  const discarded = releasePath('.discarded');
  rmSync(discarded, { recursive: true, force: true });
  for (const release of listReleases().filter((each) => each !== fallback)) {
    if (PROGRAMS.some((program) => linkTarget(program) === programIn(release, program))) continue;
    // A partly deleted release must not look installed.
    renameSync(releasePath(release), discarded);
    rmSync(discarded, { recursive: true });
  }
}
