// Confirmation dialogs, with optional input fields.

import { byId, element, setText } from './element.js';

export interface Field {
  readonly name: string;
  readonly label: string;
  /** `long` renders a textarea. */
  readonly type?: 'text' | 'password' | 'long';
  readonly value?: string;
  readonly autocomplete?: AutoFill;
  /** Suggested values. Other input is also accepted. */
  readonly known?: () => readonly string[];
}

export interface Confirmation {
  readonly title: string;
  /** Explains the action's consequences. */
  readonly text: string;
  /** Label of the confirm button. */
  readonly verb: string;
  readonly fields?: readonly Field[];
  /** Performs the action. If it rejects, the dialog stays open and shows the error. */
  readonly run: (values: Readonly<Record<string, string>>) => Promise<unknown>;
  /** If true, the dialog cannot be dismissed. */
  readonly required?: boolean;
}

/** Resolves with true once the action has succeeded, or false if the user cancels. */
export function confirmAction(question: Confirmation): Promise<boolean> {
  const { title, text, verb, fields = [], run, required = false } = question;
  const problem = element('p', { className: 'problem', role: 'alert' });
  const submit = element('button', { type: 'submit', className: 'primary' }, verb);
  const cancel = element('button', { type: 'button', hidden: required }, 'Cancel');
  const form = element(
    'form',
    {},
    element('h2', { id: 'question' }, title),
    element('p', {}, text),
    ...fields.map(createInput),
    problem,
    element('footer', {}, cancel, submit),
  );
  const dialog = element('dialog', {}, form);
  dialog.setAttribute('aria-labelledby', 'question');
  byId('dialogs').append(dialog);
  return new Promise((resolve) => {
    const end = (done: boolean): void => {
      dialog.close();
      dialog.remove();
      resolve(done);
    };
    cancel.onclick = () => end(false);
    dialog.oncancel = (event) => {
      event.preventDefault();
      if (!required && !submit.disabled) end(false);
    };
    form.onsubmit = async (event) => {
      event.preventDefault();
      // A submitted action cannot be cancelled.
      submit.disabled = cancel.disabled = true;
      setText(problem, '');
      try {
        await run(Object.fromEntries(new FormData(form)) as Record<string, string>);
        end(true);
      } catch (error) {
        setText(problem, (error as Error).message);
        submit.disabled = cancel.disabled = false;
      }
    };
    dialog.showModal();
  });
}

function createInput({ name, label, type = 'text', value = '', ...more }: Field): Node {
  const { autocomplete = 'off', known } = more;
  if (type === 'long') return element('label', {}, label, element('textarea', { name, value }));
  const input = element('input', { name, type, value, autocomplete });
  if (known === undefined) return element('label', {}, label, input);
  const id = `known-${name}`;
  input.setAttribute('list', id);
  const options = known().map((each) => element('option', { value: each }));
  return element('label', {}, label, input, element('datalist', { id }, ...options));
}
