// Reads the flat XML replies of S3 and STS. Every function takes linear time, even if tags are
// never closed.

const ENTITIES: Readonly<Record<string, string>> = {
  lt: '<',
  gt: '>',
  amp: '&',
  quot: '"',
  apos: "'",
};
const CODE_POINT_MAX = 0x10ffff;

/** The name of the root element; empty if the text is HTML, truncated, or not XML at all. */
export function rootOf(xml: string): string {
  const [, name = ''] = /<([A-Za-z]\w*)/.exec(xml) ?? [];
  return name.toLowerCase() !== 'html' && xml.trimEnd().endsWith(`</${name}>`) ? name : '';
}

/** The content of every element with this name. Throws if an element is not closed. */
export function elementsOf(xml: string, name: string): string[] {
  return xml
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => {
      const end = rest.indexOf(`</${name}>`);
      if (end < 0) throw new Error(`the reply has an unclosed <${name}> element`);
      return rest.slice(0, end);
    });
}

/** The text of the first element with this name; empty if there is none. */
export function textOf(xml: string, name: string): string {
  const [, text = ''] = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml) ?? [];
  return text.replace(/&(lt|gt|amp|quot|apos|#\d+|#x[\da-fA-F]+);/g, (entity, body: string) => {
    const codePoint = Number(body.replace('#', '0'));
    return (
      ENTITIES[body] ?? (codePoint <= CODE_POINT_MAX ? String.fromCodePoint(codePoint) : entity)
    );
  });
}
