// DOM helpers. They never interpret text as HTML.

type ElementsByTag = HTMLElementTagNameMap;

/** `properties` are DOM properties, not attributes: `{ className: 'tile' }`. */
export function element<Name extends keyof ElementsByTag>(
  name: Name,
  properties: Partial<ElementsByTag[Name]> = {},
  ...children: (Node | string)[]
): ElementsByTag[Name] {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

/** Skips unchanged text, which preserves the user's selection. */
export function setText(target: Element, text: string): void {
  if (target.textContent !== text) target.textContent = text;
}

export function byId(id: string): HTMLElement {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`the page has no element ${id}`);
  return found;
}

export function button(text: string, run: () => unknown, className = ''): HTMLButtonElement {
  return element('button', { type: 'button', className, onclick: () => void run() }, text);
}
