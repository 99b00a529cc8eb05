// Runs all scenario files and compares the traces. With UPDATE_SCENARIOS=1, which main.mjs sets for
// --update, it rewrites the traces instead. Errors still fail the test.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { formatScenario } from './format.js';
import { type Outcome, runScenario } from './runner.js';
import { runTable } from './tables.js';

const FOLDERS: ReadonlyArray<readonly [string, (file: string, text: string) => Outcome]> = [
  ['cases', runScenario],
  ['tables', runTable],
];

for (const [folder, runFile] of FOLDERS) {
  const path = fileURLToPath(new URL(`./${folder}/`, import.meta.url));
  const files = readdirSync(path)
    .filter((name) => name.endsWith('.txt'))
    .sort();

  describe(folder, () => {
    it('the scenario folder contains at least one file', () => {
      expect(files.length).toBeGreaterThan(0);
    });

    it.each(files)('the scenario %s produces its recorded trace', (name) => {
      const text = readFileSync(path + name, 'utf8');
      const { scenario, traces, errors } = runFile(`test/sim/scenarios/${folder}/${name}`, text);
      const actual = formatScenario(scenario, traces);
      if (process.env.UPDATE_SCENARIOS === '1' && actual !== text) {
        writeFileSync(path + name, actual);
      } else if (process.env.UPDATE_SCENARIOS !== '1') {
        // Compared as one string, so that vitest shows the lines around the first difference.
        expect(actual).toBe(text);
      }
      expect(errors).toEqual([]);
    });
  });
}
