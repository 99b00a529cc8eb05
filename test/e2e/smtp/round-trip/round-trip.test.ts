// What an application sends arrives: a drawn request is refused with the name of a field that no
// message can carry, or Python's MIME parser finds all its values in the delivered message.
// HELIOS_TEST_SCALE=5 draws 5,000 requests.
//
// The accepted differences:
// - The line ends of `text` and `html` become CR LF, and SMTP ends the last line of a message.
// - An empty text or header field counts as absent.
// - An inline image precedes the other attachments.

import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import type { Daemon } from '../../../harness/daemon.js';
import { FUZZ_SEED, tries } from '../../../harness/scale.js';
import { Chance } from '../../../sim/mail/chance.js';
import { ListsRig } from '../lists-rig.js';
import { removeStore, startSingleStore, urlOf } from '../store.js';
import { DrawnRequest, EXTENSIONS, type ExpectedField } from './requests.js';

interface ParsedMail {
  readonly fields: readonly ExpectedField[];
  readonly parts: readonly {
    readonly type: string;
    readonly charset: string | null;
    readonly filename: string | null;
    readonly id: string | null;
    readonly content: string;
  }[];
  readonly defects: readonly string[];
}

const HAS_PYTHON = spawnSync('python3', ['--version']).status === 0;
const REQUESTS = tries(1_000);
const ROUND_REQUESTS = 125;

let store: Daemon;
beforeAll(async () => {
  store = await startSingleStore();
});
afterAll(() => removeStore(store));

function parse(messages: readonly string[]): ParsedMail[] {
  const { stdout, stderr } = spawnSync('python3', [`${import.meta.dirname}/read-mail.py`], {
    input: JSON.stringify(messages.map(btoa)),
    encoding: 'utf8',
    maxBuffer: 2 ** 29,
  });
  expect(stderr).toBe('');
  return JSON.parse(stdout) as ParsedMail[];
}

function compare(request: DrawnRequest, { fields, parts, defects }: ParsedMail): void {
  const about = request.recipient;
  expect.soft(defects, about).toEqual([]);
  for (const field of request.fields) {
    const found = fields.filter(({ name }) => name === field.name);
    expect.soft(found, about).toMatchObject(field.text === '' ? [] : [field]);
  }
  const lines = (text: string) => text.replace(/\r\n?/g, '\n');
  const ended = (text: string) => (parts.length === 1 ? text.replace(/\n?$/, '\n') : text);
  const texts = parts
    .filter(({ filename }) => filename === null)
    .map((part) => ({ ...part, text: lines(Buffer.from(part.content, 'base64').toString()) }))
    .filter(({ text }) => request.texts.length > 0 || ended(text) !== ended(''));
  expect
    .soft(
      texts.map(({ type, charset, text }) => [type, charset, ended(text)]),
      about,
    )
    .toEqual(request.texts.map(({ type, text }) => [type, 'utf-8', ended(lines(text))]));
  const files = parts.filter(({ filename }) => filename !== null);
  expect.soft(files.length, about).toBe(request.files.length);
  for (const { filename, content, id, isUtf8 } of request.files) {
    const found = files.find(
      (file) =>
        file.filename === filename && file.id === id && file.content === content.toString('base64'),
    );
    expect.soft(found, `${about}: ${filename}`).toBeDefined();
    if (found?.type.startsWith('text/'))
      expect.soft(found.charset, `${about}: ${filename}`).toBe(isUtf8 ? 'utf-8' : null);
  }
}

/** Half of the clients escape all that is not ASCII, as Python and PHP do. */
function jsonOf(chance: Chance, body: object): string {
  if (chance.of(0.5)) return JSON.stringify(body);
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(body, null, 1).replace(/[^\n -~]/g, escaped);
}

it.skipIf(!HAS_PYTHON)(
  `delivers what ${REQUESTS} drawn requests say`,
  async () => {
    const rig = await ListsRig.open(urlOf(store));
    const { apiPort } = await rig.node({ smtp: { auth: {}, api: { port: 0 } } });
    const { password } = await rig.smtp('logins add shop --senders example.org');
    const chance = new Chance(new Rng(FUZZ_SEED));
    expect(EXTENSIONS).toContain('gzip');
    const untried = new Set(EXTENSIONS);

    const post = async (request: DrawnRequest): Promise<boolean> => {
      const response = await fetch(`http://127.0.0.1:${apiPort}/emails`, {
        method: 'POST',
        headers: { authorization: `Bearer shop:${password}` },
        body: jsonOf(chance, request.body),
      });
      const { message = '' } = (await response.json()) as { message?: string };
      const { recipient, faults } = request;
      expect.soft(response.status, `${recipient}: ${message}`).toBe(faults.length > 0 ? 422 : 200);
      if (faults.length > 0)
        expect
          .soft(
            faults.some((one) => message.includes(one)),
            message,
          )
          .toBe(true);
      return response.ok;
    };

    for (let number = 0; number < REQUESTS || untried.size > 0;) {
      const accepted: DrawnRequest[] = [];
      for (const end = number + ROUND_REQUESTS; number < end; number += 1) {
        const drawn = Array.from({ length: chance.between(0, 3) }, () => chance.pick(EXTENSIONS));
        const extensions = chance.of(0.3) ? [...untried.values().take(25), ...drawn] : drawn;
        const request = new DrawnRequest(chance, number, extensions);
        if (await post(request)) accepted.push(request);
        if (request.faults.length > 0) continue;
        for (const { filename } of request.files) untried.delete(filename.split('.').at(-1)!);
        for (const extension of extensions) if (extension.includes('.')) untried.delete(extension);
      }
      const arrived = ({ recipient }: DrawnRequest) =>
        rig.sink.received.find(({ to }) => to.includes(recipient));
      await rig.sink.until(() => accepted.every(arrived));
      const parsed = parse(accepted.map((request) => arrived(request)!.text));
      for (const [at, request] of accepted.entries()) compare(request, parsed[at]!);
      rig.sink.received.length = 0;
    }
  },
  1_800_000,
);
