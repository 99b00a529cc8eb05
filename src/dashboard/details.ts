// A details dialog for a job or message, refreshed while it is open.

import { button, byId, element, setText } from './element.js';

export interface Details {
  readonly facts: readonly (readonly [name: string, text: string])[];
  /** Preformatted text, such as a payload or message header. */
  readonly text: string;
  /** Names of the actions that are currently available. */
  readonly can: readonly string[];
}

export interface DetailsOptions {
  readonly title: string;
  /** Loads the current details. If it rejects, the dialog shows the error. */
  readonly load: () => Promise<Details>;
  /** Handlers by button label. Returning true triggers a refresh. */
  readonly actions: Readonly<Record<string, () => Promise<boolean>>>;
}

const REFRESH_MS = 2000;
/** Longer text is truncated, because browsers lay it out slowly. */
const CHARS_MAX = 300_000;

export function showDetails({ title, load, actions }: DetailsOptions): void {
  const facts = element('dl');
  const text = element('pre', { tabIndex: 0 });
  const problem = element('p', { className: 'problem', role: 'status' });
  const buttons = Object.entries(actions).map(([name, run]) => {
    const act = button(name, async () => {
      if (await run()) await update();
    });
    return [name, act] as const;
  });
  const close = button('Close', () => dialog.close());
  const heading = element('h2', { id: 'details' }, title);
  const foot = element('footer', {}, ...buttons.map(([, each]) => each), close);
  const dialog = element('dialog', { className: 'wide' }, heading, problem, facts, text, foot);
  dialog.setAttribute('aria-labelledby', 'details');
  const update = async (): Promise<void> => {
    try {
      const found = await load();
      setText(problem, '');
      showFacts(facts, found.facts);
      const cut =
        found.text.length > CHARS_MAX ? `\n... ${found.text.length - CHARS_MAX} more` : '';
      setText(text, found.text.slice(0, CHARS_MAX) + cut);
      text.hidden = found.text === '';
      for (const [name, each] of buttons) each.hidden = !found.can.includes(name);
    } catch (error) {
      setText(problem, (error as Error).message);
      for (const [, each] of buttons) each.hidden = true;
    }
  };
  for (const [, each] of buttons) each.hidden = true;
  const timer = setInterval(() => void update(), REFRESH_MS);
  dialog.onclose = () => {
    clearInterval(timer);
    dialog.remove();
  };
  byId('dialogs').append(dialog);
  dialog.showModal();
  close.focus();
  void update();
}

function showFacts(list: HTMLElement, facts: Details['facts']): void {
  const texts = facts.flat();
  if (list.children.length !== texts.length) {
    list.replaceChildren(...facts.flatMap(() => [element('dt'), element('dd')]));
  }
  texts.forEach((each, at) => {
    setText(list.children[at]!, each);
  });
}
