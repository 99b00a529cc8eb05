// Finds unknown request fields. A request that changes something is refused for them. A GET ignores
// them, and a response header lists them because they may be typos.

import { z } from 'zod';
import { didYouMean } from '../base/text/suggest.js';
import type { Route } from './route.js';

type JsonSchema = z.core.JSONSchema.BaseSchema;

/** The subset of JSON Schema that this file reads. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

export const IGNORED_HEADER = 'helios-ignored';
const LISTED_MAX = 10;
const NAME_LENGTH_MAX = 50;

const schemaCache = new WeakMap<Route, JsonSchema>();

/** The JSON Schema of a route's input. */
export function schemaOf(route: Route): JsonSchema {
  const known = schemaCache.get(route);
  if (known !== undefined) return known;
  const made = z.toJSONSchema(route.input, { io: 'input', unrepresentable: 'any' });
  schemaCache.set(route, made);
  return made;
}

/** Lists unknown fields with suggestions: `priorty (did you mean "priority"?)`. */
export function ignoredFields(route: Route, given: object): readonly string[] {
  const found: string[] = [];
  findUnknown(schemaOf(route) as Schema, given, '', found);
  return found;
}

/** Formats the fields as a header value: printable ASCII of bounded length. */
export function ignoredHeader(ignored: readonly string[]): string {
  if (ignored.length === 0) return '';
  const more = ignored.length > LISTED_MAX ? `, and ${ignored.length - LISTED_MAX} more` : '';
  return (
    ignored
      .slice(0, LISTED_MAX)
      .join(', ')
      .replace(/[^ -~]/g, '?') + more
  );
}

function findUnknown(schema: Schema, value: unknown, path: string, found: string[]): void {
  if (Array.isArray(value)) {
    if (schema.items?.properties === undefined) return;
    for (const [at, each] of value.entries())
      findUnknown(schema.items, each, `${path}[${at}]`, found);
    return;
  }
  const { properties } = schema;
  if (properties === undefined || typeof value !== 'object' || value === null) return;
  for (const [name, each] of Object.entries(value)) {
    const field = Object.hasOwn(properties, name) ? properties[name] : undefined;
    const fieldPath = (path === '' ? '' : `${path}.`) + name.slice(0, NAME_LENGTH_MAX);
    if (field !== undefined) findUnknown(field, each, fieldPath, found);
    else if (found.length >= LISTED_MAX) found.push(fieldPath);
    else found.push(fieldPath + didYouMean(name, Object.keys(properties)));
  }
}
