// Function libraries belong to a whole server. The import or export of a part therefore never
// replaces or deletes one: it adds those that the target lacks.

import { parseInfo } from '../../base/protocol/info-reply.js';
import { CliError } from '../frame/errors.js';
import type { KeyServer } from './key-scan.js';
import type { Source } from './source.js';

interface Library {
  readonly name: string;
  readonly code: Buffer;
  /** In lower case. */
  readonly functions: readonly string[];
}

export interface LibrarySides {
  readonly primaries: { readonly sources: readonly KeyServer[] };
  readonly target: Pick<Source, 'ask' | 'withClient'>;
}

const LIST_COMMAND = ['FUNCTION', 'LIST', 'WITHCODE'];

/** The source's libraries that the target lacks, and a description of each that collides. */
export async function compareLibraries({
  primaries,
  target,
}: LibrarySides): Promise<{ missing: readonly Library[]; collisions: readonly string[] }> {
  const existing = parseLibraries(
    await target.withClient((client) => client.askBytes(LIST_COMMAND)),
  );
  const missing = new Map<string, Library>();
  const collisions = new Set<string>();
  for (const source of primaries.sources) {
    const info = parseInfo(await source.withClient((client) => client.ask(['INFO'])));
    if (Number.parseInt(info.redis_version ?? '', 10) < 7) continue;
    const reply = await source.withClient((client) => client.askBytes(LIST_COMMAND));
    for (const library of parseLibraries(reply)) {
      const rival = existing.find((other) => sharesName(library, other));
      if (rival === undefined) {
        missing.set(library.name, library);
      } else if (!rival.code.equals(library.code)) {
        collisions.add(
          `the function library "${library.name}" would overwrite "${rival.name}" on the target: ` +
            'make them equal, or delete one with FUNCTION DELETE',
        );
      }
    }
  }
  return { missing: [...missing.values()], collisions: [...collisions] };
}

export async function addLibraries(job: LibrarySides): Promise<void> {
  const { missing, collisions } = await compareLibraries(job);
  if (collisions.length > 0) throw new CliError(collisions.join('\n'));
  for (const { code } of missing) await job.target.ask(['FUNCTION', 'LOAD', code]);
}

function sharesName(a: Library, b: Library): boolean {
  return a.name === b.name || a.functions.some((name) => b.functions.includes(name));
}

function parseLibraries(reply: unknown): readonly Library[] {
  return (reply as unknown[][]).map((fields) => ({
    name: String(fieldOf(fields, 'library_name')),
    code: fieldOf(fields, 'library_code') as Buffer,
    functions: (fieldOf(fields, 'functions') as unknown[][]).map((each) =>
      String(fieldOf(each, 'name')).toLowerCase(),
    ),
  }));
}

/** `fields` alternates names and values. */
function fieldOf(fields: readonly unknown[], name: string): unknown {
  return fields[fields.findIndex((field, at) => at % 2 === 0 && String(field) === name) + 1];
}
