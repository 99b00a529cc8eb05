// Runs the packed libraries from CommonJS bundles, in a directory that has no packages.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, it } from 'vitest';
import webpack from 'webpack';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { installPackage } from '../../harness/package.js';
import { run } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const PROGRAM = `
import { Cluster } from 'helios-atlas/cluster';
import { JobQueue, JobWorker } from 'helios-atlas/jobs';
import { SharedMail } from 'helios-atlas/smtp';
import { connectStore } from 'helios-atlas/store';
import { createTransport } from 'nodemailer';

async function main(url) {
  const store = await connectStore(url);
  const queue = new JobQueue(store, 'bundled');
  new JobWorker(queue, ({ payload }) => payload * 2);
  console.log(await queue.result(await queue.enqueue({ payload: 21, keepResult: true })));
  const cluster = new Cluster(store, 'one');
  await cluster.join();
  console.log(cluster.view.nodes[0].id);
  const smtp = { host: '127.0.0.1', port: 0 };
  const log = { level: 'error' };
  const mail = new SharedMail({ store: { url }, smtp, log, queue: { concurrency: 0 } });
  const server = mail.createServer();
  await mail.start(server);
  const transport = createTransport({ ...smtp, port: server.server.address().port });
  console.log((await transport.sendMail({ from: 'a@a.test', to: 'b@b.test', text: 'x' })).response);
  process.exit();
}
main(process.argv[2]);`;

const project = temporaryDirectory();
const entry = join(project, 'program.mjs');
let store: Daemon;

beforeAll(async () => {
  installPackage(project);
  writeFileSync(entry, PROGRAM);
  store = await startAlone(join(temporaryDirectory(), 'data'));
});
afterAll(() => store.kill());

const BUNDLERS: Record<string, (path: string) => Promise<unknown>> = {
  esbuild: (path) =>
    build({
      entryPoints: [entry],
      outfile: join(path, 'main.js'),
      bundle: true,
      platform: 'node',
      logLevel: 'error',
    }),
  async webpack(path) {
    const compiler = webpack({
      entry,
      output: { path },
      target: 'node',
      mode: 'production',
      optimization: { minimize: false },
    });
    const stats = await promisify(compiler.run).call(compiler);
    expect(stats!.compilation.errors).toEqual([]);
  },
};

it.each(Object.keys(BUNDLERS))('a bundle from %s runs jobs and accepts mail', async (name) => {
  const deployed = temporaryDirectory();
  await BUNDLERS[name]!(deployed);
  const args = [join(deployed, 'main.js'), `valkey://127.0.0.1:${store.port}`];
  const { code, output } = await run(process.execPath, args);
  expect(output).toMatch(/^42\none\n250 2\.0\.0 Ok: queued as /);
  expect(code).toBe(0);
});
