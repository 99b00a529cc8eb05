// Escapes untrusted text for terminals and logs, where control characters and bidirectional marks
// could alter the display.

/** Control characters except tab, bidirectional marks, and line separators. */
const UNSAFE_CHARACTERS = /(?!\t)[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

/** Escapes unsafe characters as `\x1b` or `\u202e`. Valid JSON stays valid. */
export function escapeControls(text: string): string {
  return text.replace(UNSAFE_CHARACTERS, (character) => {
    const code = character.charCodeAt(0);
    const digits = code.toString(16);
    return code < 0x20 ? `\\x${digits.padStart(2, '0')}` : `\\u${digits.padStart(4, '0')}`;
  });
}
