// The key rules, with the keys that each one decides.

import type { KeyRulesReport, RuleUsage } from '../../base/reports/inspection.js';
import { policyText, ruleKind, ruleName, ruleProblem } from '../../base/reports/rule-labels.js';
import { ACTIONS } from '../actions.js';
import { asShown } from '../as-shown.js';
import { Card } from '../components/card.js';
import { Button } from '../components/controls.js';
import { confirmAction } from '../components/dialog.js';
import { LoadedReport, REPORT_TIMEOUT_MS } from '../components/report.js';
import { Table, type TableColumn } from '../components/table.js';
import { api } from '../connection.js';
import { countOrReport } from '../counted.js';
import { bytes, count } from '../format.js';
import { useApi } from '../shell/polling.js';

const columns: readonly TableColumn<RuleUsage>[] = [
  { name: 'Prefix or key', kind: 'code', cell: ruleName },
  { name: 'Rule', kind: 'short', cell: ruleKind },
  { name: 'Source', kind: 'short', cell: ({ source }) => source },
  { name: 'Keys', kind: 'number', cell: ({ keys }) => count(keys) },
  { name: 'Evictable', kind: 'number', cell: ({ evictable }) => count(evictable) },
  { name: 'Memory', kind: 'number', cell: (rule) => bytes(rule.bytes) },
  {
    name: 'Note',
    cell: ruleProblem,
    odd: (rule) => rule.source !== 'none' && ruleProblem(rule) !== '',
  },
];

async function readPrefixes(): Promise<Record<'cache' | 'kept', string>> {
  const { rules } = await api.get<KeyRulesReport>('v1/keys/rules?usage=false', REPORT_TIMEOUT_MS);
  const prefixesOf = (wanted: string): string =>
    rules
      .filter(({ kind, source }) => source === 'setting' && kind === wanted)
      .map(({ name }) => name.replaceAll('\\\\', '\\'))
      .sort()
      .join(' ');
  return { cache: prefixesOf('cache'), kept: prefixesOf('kept') };
}

/** The form starts from the current rules, because the table may be hours old. */
async function edit(): Promise<void> {
  const data = await countOrReport(readPrefixes());
  if (data === null) return;
  await confirmAction({
    title: 'Edit the key rules',
    text: 'With cache prefixes, all other keys are kept. Separate prefixes with spaces.',
    verb: 'Save',
    fields: [
      { name: 'cache', label: 'Cache prefixes', value: data.cache },
      { name: 'kept', label: 'Kept prefixes', value: data.kept },
    ],
    requires: asShown({ data, read: readPrefixes }, (prefixes) => prefixes),
    run: ({ cache = '', kept = '' }) => api.change(ACTIONS.setKeyRules, { cache, kept }),
    done: 'The key rules are saved.',
  });
}

export function KeyRules() {
  // The report scans all keys, so it is not polled.
  const report = useApi<KeyRulesReport>('v1/keys/rules', {
    everyMs: 0,
    timeoutMs: REPORT_TIMEOUT_MS,
  });
  const tools = (
    <>
      <Button onClick={edit} disabled={!report.data}>
        Edit
      </Button>
      <Button onClick={report.reload}>Refresh</Button>
    </>
  );
  return (
    <Card title="Key rules" tools={tools}>
      {report.data && <p class="quiet">{policyText(report.data)}</p>}
      <LoadedReport from={report}>
        {({ rules }) => (
          <Table columns={columns} items={rules} keyOf={(rule) => String(rules.indexOf(rule))} />
        )}
      </LoadedReport>
    </Card>
  );
}
