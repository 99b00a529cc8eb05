// Fields of a request that its route does not know. They are accepted, as ever, and the response
// names them, since they may be misspelt.

import { z } from 'zod';
import { didYouMean } from '../base/suggest.js';
import type { RouteSpec } from './route.js';

type JsonSchema = z.core.JSONSchema.BaseSchema;

/** What is used of one here. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

export const IGNORED_HEADER = 'helios-ignored';
const NAMED_MAX = 10;
const NAME_LENGTH_MAX = 50;

const schemas = new WeakMap<RouteSpec, JsonSchema>();

/** Of the input. */
export function schemaOf(row: RouteSpec): JsonSchema {
  const known = schemas.get(row);
  if (known !== undefined) return known;
  const made = z.toJSONSchema(row.input, { io: 'input', unrepresentable: 'any' });
  schemas.set(row, made);
  return made;
}

/** Names each with what was probably meant: `priorty (did you mean "priority"?)`. */
export function ignoredFields(row: RouteSpec, given: object): readonly string[] {
  const found: string[] = [];
  visit(schemaOf(row) as Schema, given, '', found);
  return found;
}

/** For a header: printable ASCII, and not too long. */
export function listOf(ignored: readonly string[]): string {
  const more = ignored.length > NAMED_MAX ? `, and ${ignored.length - NAMED_MAX} more` : '';
  return (
    ignored
      .slice(0, NAMED_MAX)
      .join(', ')
      .replace(/[^ -~]/g, '?') + more
  );
}

function visit(schema: Schema, value: unknown, path: string, found: string[]): void {
  if (Array.isArray(value)) {
    if (schema.items?.properties === undefined) return;
    for (const [at, each] of value.entries()) visit(schema.items, each, `${path}[${at}]`, found);
    return;
  }
  const { properties } = schema;
  if (properties === undefined || typeof value !== 'object' || value === null) return;
  for (const [name, each] of Object.entries(value)) {
    const field = Object.hasOwn(properties, name) ? properties[name] : undefined;
    const place = (path === '' ? '' : `${path}.`) + name.slice(0, NAME_LENGTH_MAX);
    if (field === undefined) found.push(place + didYouMean(name, Object.keys(properties)));
    else visit(field, each, place, found);
  }
}
