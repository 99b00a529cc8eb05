// Finds everything in an address field that some mail reader could take for a mailbox. Readers
// agree on a valid field (RFC 5322), but each makes its own guess about `<a@x> <b@x>`.

const ENCODED_WORD = /=\?[^\s?]+\?[bq]\?([^\s?]*)\?=/gi;
/** Stands for a quoted string, so that it stays a part of its word. */
const QUOTED = '"';
const WORD = /(?:@\[[^\s[\]]*\]|[^\s<>[\],;:])+/g;
const IN_ANGLE_BRACKETS = /<([^<>]*)>/g;
/** Scripts do not quote such a name, even if it has a comma or a colon. */
const BEFORE_ONLY_BRACKETS = /^[^<>]*(?=<[^<>]*>\s*$)/;
/** The word "at" in `Ann @ St. Mary` or `Backup @ 03:00`: no domain follows it. */
const AT_AS_A_WORD = /(?: @|@(?= ))(?! ?(?:\[|[^\s,;:]+(?:(?: ?\.| \. )\p{L}|\. \p{Ll})))/gu;
const COMPLETE_ADDRESS = /.@(?:\[|[^.@]*\.[^.])/;

/** `field` is the value of the field. The result may have duplicates, and invalid addresses. */
export function visibleMailboxes(field: string): string[] {
  const plain = (withoutNames(field) ?? field.replace(/["()\\]/g, ' '))
    .replace(ENCODED_WORD, ' $1 ')
    .replace(/\s+/g, ' ');
  // The obsolete syntax allows spaces and comments between the parts of an address.
  const text = spellOutAt(plain).replace(/ ?([.@]) ?/g, '$1');
  const before = BEFORE_ONLY_BRACKETS.exec(text)?.[0] ?? '';
  const items = before.split(/[,;:]/);
  // Only directly before the brackets do all readers take `root@web01` for a name.
  const inName = wordsWithAt(items.pop()!).filter((word) => COMPLETE_ADDRESS.test(word));
  const words = [
    ...items.flatMap(wordsWithAt),
    ...inName,
    ...wordsWithAt(text.slice(before.length)),
  ];
  // A server completes `<bob>` with its own domain.
  const bare = textsInAngleBrackets(text)
    .map((inner) => inner.trim())
    .filter((inner) => inner !== '' && !inner.includes('@'));
  return [...words, ...bare];
}

export function textsInAngleBrackets(field: string): string[] {
  return Array.from(field.matchAll(IN_ANGLE_BRACKETS), ([, inner = '']) => inner);
}

/** Replaces each `@` that is only a word of the display name. */
export function spellOutAt(field: string): string {
  return field.replace(BEFORE_ONLY_BRACKETS, (name) => name.replace(AT_AS_A_WORD, ' at '));
}

/** Outlook puts an address in single quotes to use it as a display name, and people use others. */
function wordsWithAt(text: string): string[] {
  const words = (text.match(WORD) ?? []).filter((word) => word.includes('@'));
  return words.map((word) => word.replace(/^['‘“](.*)['’”]$/, '$1').replace(/['’]s$/, ''));
}

/** Removes comments, and quoted names. Null if readers may disagree on where these end. */
function withoutNames(field: string): string | null {
  for (const [word] of field.matchAll(ENCODED_WORD)) if (/["()\\]/.test(word)) return null;
  let text = '';
  let isInLiteral = false;
  for (let at = 0; at < field.length; at += 1) {
    const character = field[at]!;
    if (character === '[' || character === ']') isInLiteral = character === '[';
    if (character === '\\' || character === ')') return null;
    if (character !== '"' && character !== '(') {
      text += character;
      continue;
    }
    const end = endOfName(field, at);
    if (end < 0 || isInLiteral) return null;
    // In `"ann"@example.org`, the quoted string is not a name.
    const isLocalPart = field[end + 1] === '@' && /^"[\w.+-]+"$/.test(field.slice(at, end + 1));
    if (isLocalPart) text += field.slice(at + 1, end);
    else text += character === '"' ? QUOTED : ' ';
    at = end;
  }
  return text;
}

/** The index at which the quoted string or comment at `start` closes; -1 if it does not. */
function endOfName(field: string, start: number): number {
  const isComment = field[start] === '(';
  let depth = 1;
  for (let at = start + 1; at < field.length; at += 1) {
    if (field[at] === '\\') at += 1;
    else if (field[at] === (isComment ? ')' : '"')) depth -= 1;
    else if (isComment && field[at] === '(') depth += 1;
    if (depth === 0) return at;
  }
  return -1;
}
