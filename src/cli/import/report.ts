// What the checks before an import or an export have found. Each line says what to do.

import { isErrorReply } from '../../base/protocol/error-replies.js';
import { CliError } from '../frame/errors.js';
import { type Answer, STATUS } from '../frame/subcommand.js';

export interface ImportFinding {
  /** A problem stops the import. */
  readonly level: 'problem' | 'warning' | 'note';
  readonly text: string;
}

export class CheckReport {
  /** By text, because the primaries of a cluster give the same findings. */
  readonly #findings = new Map<string, ImportFinding>();
  #printed = 0;

  get findings(): readonly ImportFinding[] {
    return [...this.#findings.values()];
  }

  get hasProblems(): boolean {
    return this.findings.some(({ level }) => level === 'problem');
  }

  add(level: ImportFinding['level'], text: string): void {
    this.#findings.set(text, { level, text });
  }

  /** Runs a check and records its failure, so that the other checks still run. */
  async attempt(
    check: () => Promise<unknown>,
    advice = '',
    level: ImportFinding['level'] = 'problem',
  ): Promise<void> {
    try {
      await check();
    } catch (error) {
      if (!(error instanceof CliError || isErrorReply(error))) throw error;
      const reason = error.message.trim().replaceAll('\n', ' ');
      this.add(level, advice === '' ? reason : `${reason}. ${advice}`);
    }
  }

  /** Prints the new warnings, and throws if there are problems. */
  enforce(print: (line: string) => void): void {
    const fresh = this.findings.slice(this.#printed);
    this.#printed += fresh.length;
    for (const { level, text } of fresh) if (level === 'warning') print(`warning: ${text}`);
    const problems = fresh.filter(({ level }) => level === 'problem');
    if (problems.length > 0) throw new CliError(problems.map(({ text }) => text).join('\n'));
  }
}

/** The output of --check. */
export function checkAnswer({ findings, hasProblems }: CheckReport, what: string): Answer {
  const verdict = hasProblems ? `The problems would stop the ${what}.` : `The ${what} can begin.`;
  return {
    lines: [...findings.map(({ level, text }) => `${level}: ${text}`), verdict],
    data: { findings },
    status: hasProblems ? STATUS.failed : STATUS.done,
  };
}
