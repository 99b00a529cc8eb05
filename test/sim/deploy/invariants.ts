// What an operator may rely on after any run of `deploy`, whatever the test is about.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, vi } from 'vitest';
import type { ModelDaemon } from './daemon.js';
import type { ModelSite } from './site.js';

const INSTALLED = /^\/(?:etc|usr|var\/lib\/helios\/.*data$)/;

/** The processes and the files that they depend on, or with `isComplete`, all files. */
export function fingerprintOf({ hosts, daemons }: ModelSite, isComplete: boolean): string[] {
  const files = [...hosts.values()].flatMap(({ address, files, accounts }) => [
    ...(isComplete && accounts.passwd.has('helios') ? [`${address} has the user`] : []),
    ...files
      .walk()
      .filter(([path]) => (isComplete || INSTALLED.test(path)) && !/bin\/node$|\.helios/.test(path))
      .filter(([, { entries, uid }]) => entries === undefined || uid !== 0)
      .map(([path, { bytes, link, uid }]) => `${address}${path} ${uid} ${link ?? bytes}`),
  ]);
  return [...files.sort(), ...daemons.map(({ id, pid }) => `${id} ${pid}`)];
}

/** Clients were not harmed, and nothing keeps running or holds a lock. */
export function expectHarmless(site: ModelSite): void {
  expect(site.violations).toEqual([]);
  expect({ connections: site.open.size, timers: vi.getTimerCount() }).toEqual({
    connections: 0,
    timers: 0,
  });
  const exposed = [...site.hosts.values()]
    .flatMap(({ files }) => [...files.walk('/etc/helios'), ...files.walk('/var/lib/helios-deploy')])
    .filter(([, { mode }]) => (mode & 0o007) !== 0);
  expect(exposed.map(([path]) => path)).toEqual([]);
}

/** Unless an agent was killed, its changes are durable and its temporary files are gone. */
export function expectTidy({ hosts }: ModelSite): void {
  for (const { files, enabled, daemons } of hosts.values()) {
    const untidy = files
      .walk()
      .filter(([path, { isUnsynced }]) => isUnsynced || /\.(?:helios|discarded)/.test(path));
    expect(untidy.map(([path]) => path)).toEqual([]);
    expect([...enabled]).toEqual(expect.arrayContaining([...daemons.keys()]));
  }
}

/** The node serves clients with the files of its folder, and would do so after a reboot. */
export function expectDeployed(daemon: ModelDaemon, directory: string, output: string): void {
  const { id, host, service, config, files } = daemon;
  const { site } = host;
  const withoutComments = (text = '') => text.replace(/^(?:#|After=|Wants=).*\n/gm, '');
  const isReady = daemon === host.store ? site.isReady(daemon) : site.heartbeats.get(id) === daemon;
  expect({ id, isReady, ...config }).toMatchObject({
    isReady: true,
    needsRestart: [],
    reloadError: '',
  });
  expect(host.enabled).toContain(service);
  expect(host.versionOf(service)).toBe(daemon.version);
  expect(withoutComments(daemon.unit)).toBe(withoutComments(host.unitOnDisk(service)));
  const folder = `${directory}/${id}/etc`;
  const stale = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => {
    if (name.startsWith('.')) return false;
    const path = `/etc/helios/${name}`;
    if (!statSync(`${folder}/${name}`).isFile() || host.files.find(dirname(path), false)?.link)
      return false;
    // An upgrade or a rollback edits the host's copy.
    const isEdited = name === 'atlasd.yaml' && /not final|leaving out|"fallback":"/.test(output);
    const wanted = isEdited
      ? btoa(host.files.text(path))
      : readFileSync(`${folder}/${name}`, 'base64');
    return files[path] !== wanted;
  });
  expect(stale).toEqual([]);
}

/** The output announces each start, restart and reload, and no other. */
export function expectAnnounced({ events }: ModelSite, output: string): void {
  const announced = [...output.matchAll(/^(\S+): (start|restart|reload)ing /gm)];
  expect(announced.map(([, id, verb]) => `${verb} ${id}`)).toEqual(
    events.filter((event) => /^(?:start|restart|reload) /.test(event)),
  );
}
