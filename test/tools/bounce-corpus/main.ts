// `npm run tool -- bounce-corpus DIR`: measures the report parser on the .eml files in DIR, such as
// maildir/bsd of github.com/sisimai/set-of-emails. The expected results come from a search of each
// file's lines, which ignores the MIME structure and shares no code with the parser.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { failuresIn } from '../../../src/mail/reports/report-match.js';
import { parseReport } from '../../../src/mail/reports/status-report.js';

const SHARE_MIN = 0.95;
/** The collection names auto-replies after RFC 3834, and complaints after their format. */
const NO_BOUNCE = /^(?:rfc3834|arf)-/;

interface ExpectedRecipient {
  readonly address: string;
  readonly action: string;
  /** The Status field. If that is vague, the reply's code is right too. */
  readonly statuses: readonly string[];
}

/** Empty unless the file declares a status part with the fields that RFC 3464 requires. */
function expectedIn(text: string): ExpectedRecipient[] {
  const start = text.search(/^Content-Type:\s*message\/delivery-status/im);
  if (start < 0) return [];
  const [part = ''] = text.slice(start).split(/^--\S/m, 1);
  const all = (pattern: RegExp): string[] => [...part.matchAll(pattern)].map(([, value]) => value!);
  const addresses = all(/^Final-Recipient:\s*[\w-]+\s*;\s*<?([^\s<>]+)/gim);
  const actions = all(/^Action:\s*(\w+)/gim);
  const statuses = all(/^Status:\s*(\d\.\d+\.\d+)/gim);
  if (actions.length !== addresses.length || statuses.length !== addresses.length) return [];
  const replied = text.match(/(?<=\b[245]\d\d[ -]+#?)\d\.\d+\.\d+/g) ?? [];
  return addresses.map((address, at) => ({
    address,
    action: actions[at]!.toLowerCase(),
    statuses: [statuses[at]!, ...(statuses[at]!.endsWith('.0.0') ? replied : [])],
  }));
}

const [directory] = process.argv.slice(2);
if (directory === undefined) {
  console.error('usage: npm run tool -- bounce-corpus DIR');
  process.exit(2);
}
const counts = { files: 0, standard: 0, right: 0, returned: 0, noBounce: 0, falseFailures: 0 };
for (const name of readdirSync(directory).filter((file) => file.endsWith('.eml'))) {
  const bytes = readFileSync(join(directory, name));
  const report = await parseReport(bytes);
  counts.files += 1;
  if (NO_BOUNCE.test(name)) {
    counts.noBounce += 1;
    if (report.is !== 'report' || failuresIn(report).length === 0) continue;
    counts.falseFailures += 1;
    console.log(`${name}: counts as a failure`);
  }
  const expected = expectedIn(bytes.toString());
  if (expected.length === 0) continue;
  counts.standard += 1;
  const found = report.is === 'report' ? report.recipients : [];
  const isRight =
    found.length === expected.length &&
    expected.every(({ address, action, statuses }, at) => {
      const one = found[at]!;
      return one.finalAddress === address && one.action === action && statuses.includes(one.status);
    });
  if (isRight) counts.right += 1;
  else
    console.log(`${name}: ${report.is === 'unreadable' ? report.reason : JSON.stringify(found)}`);
  if (isRight && report.is === 'report' && report.messageId !== '') counts.returned += 1;
}
const share = counts.right / counts.standard;
console.log(`${counts.files} files, of which ${counts.standard} are standard reports`);
console.log(`right recipients and statuses: ${counts.right} (${(100 * share).toFixed(1)}%)`);
console.log(`of these, with the Message-ID in a returned header: ${counts.returned}`);
console.log(
  `auto-replies and complaints: ${counts.noBounce}, as failures: ${counts.falseFailures}`,
);
process.exitCode = share >= SHARE_MIN && counts.falseFailures === 0 ? 0 : 1;
