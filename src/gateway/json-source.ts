// Extracts the source text of values from JSON. The input must already have passed JSON.parse.

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;

/** The index just past the string that starts at `at`. */
function endOfString(text: string, at: number): number {
  let end = at + 1;
  for (let code = text.charCodeAt(end); code !== QUOTE; code = text.charCodeAt(end)) {
    end += code === BACKSLASH ? 2 : 1;
  }
  return end + 1;
}

/** The index just past the value that starts at `at`, including trailing white space. */
function endOfValue(text: string, at: number): number {
  let depth = 0;
  for (let end = at; end < text.length; end++) {
    const code = text.charCodeAt(end);
    if (code === QUOTE) end = endOfString(text, end) - 1;
    else if (code === COMMA && depth === 0) return end;
    // Setting bit 0x20 maps `[` to `{` and `]` to `}`.
    else if ((code | 0x20) === 0x7b) depth++;
    else if ((code | 0x20) === 0x7d && --depth < 0) return end;
  }
  return text.length;
}

function skipSpaces(text: string, at: number): number {
  let next = at;
  while (text.charCodeAt(next) <= SPACE) next++;
  return next;
}

/** The source text of each array element. */
export function elementsOf(array: string): string[] {
  const elements: string[] = [];
  for (let at = skipSpaces(array, 0) + 1; ;) {
    const end = endOfValue(array, at);
    const element = array.slice(at, end).trim();
    if (element !== '') elements.push(element);
    if (array.charCodeAt(end) !== COMMA) return elements;
    at = end + 1;
  }
}

/** The source text of a field's value. As in JSON.parse, the last duplicate wins. */
export function fieldOf(object: string, wanted: string): string | undefined {
  let found: string | undefined;
  for (let at = skipSpaces(object, 0) + 1; ;) {
    const start = skipSpaces(object, at);
    if (object.charCodeAt(start) !== QUOTE) return found;
    const nameEnd = endOfString(object, start);
    const value = skipSpaces(object, nameEnd) + 1;
    const end = endOfValue(object, value);
    const name = object.slice(start, nameEnd);
    if ((name.includes('\\') ? JSON.parse(name) : name.slice(1, -1)) === wanted) {
      found = object.slice(value, end).trim();
    }
    if (object.charCodeAt(end) !== COMMA) return found;
    at = end + 1;
  }
}
