// Lists the fields of a JSON response with their types, such as `members[].id:string`.

/** Keys that come from the test data, not from the response schema. */
const TEST_DATA_KEYS = ['work', 'node-1', 'node-2', 'mail-1'];
/** The INFO fields are listed separately. */
const INFO = 'info';

export function fieldsOf(value: unknown, path = ''): string[] {
  if (Array.isArray(value) && value.length > 0) {
    return [...new Set(value.flatMap((item) => fieldsOf(item, `${path}[]`)))];
  }
  if (typeof value !== 'object') return [`${path}:${typeof value}`];
  if (value === null || Object.keys(value).length === 0) return [`${path}:null`];
  return Object.entries(value).flatMap(([name, below]) => {
    const shown = TEST_DATA_KEYS.includes(name) ? '*' : name;
    const inside = path === '' ? shown : `${path}.${shown}`;
    return name === INFO ? [`${inside}:object`] : fieldsOf(below, inside);
  });
}
