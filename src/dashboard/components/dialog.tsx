// Modal dialogs: a drawer for details, and confirmations with optional input fields.

import { type ComponentChildren, render } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Precondition } from '../as-shown.js';
import { notify } from '../shell/notification.js';
import { reloadAll } from '../shell/polling.js';
import { Button } from './controls.js';

export interface Field {
  readonly name: string;
  readonly label: string;
  /** `long` renders a textarea. An unchecked `checkbox` has no value. */
  readonly type?: 'text' | 'password' | 'long' | 'checkbox';
  readonly isRequired?: boolean;
  /** Shown below the field. */
  readonly hint?: ComponentChildren;
  readonly value?: string;
  readonly autocomplete?: string;
  /** Suggested values. Other input is also accepted. */
  readonly known?: readonly string[];
}

export interface Confirmation {
  readonly title: string;
  /** Explains the action's consequences. */
  readonly text: string;
  /** Label of the confirm button. */
  readonly verb: string;
  readonly isDestructive?: boolean;
  readonly fields?: readonly Field[];
  /** Needed if the action overwrites or deletes something, or if `text` relies on a state. */
  readonly requires?: Precondition | undefined;
  /** Performs the action. If it rejects, the dialog stays open and shows the error. */
  readonly run: (values: Readonly<Record<string, string>>) => Promise<unknown>;
  /** The notification after the action has succeeded. */
  readonly done?: string;
}

interface ModalProps {
  readonly title: string;
  readonly kind: 'drawer' | 'question';
  /** Undefined if the dialog cannot be dismissed. */
  readonly onClose: (() => void) | undefined;
  readonly isHidden?: boolean;
  readonly children: ComponentChildren;
}

function Modal({ title, kind, onClose, isHidden, children }: ModalProps) {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current!;
    if (!isHidden) dialog.showModal();
    // Closing returns the focus to the element that opened the dialog.
    return () => dialog.close();
  }, [isHidden]);
  const cancel = (event: Event): void => {
    event.preventDefault();
    onClose?.();
  };
  // Browsers close a dialog on the second Escape, even if the page objects.
  const reopen = (): void => {
    if (onClose === undefined) ref.current?.showModal();
  };
  return (
    <dialog ref={ref} class={kind} aria-label={title} onCancel={cancel} onClose={reopen}>
      {children}
    </dialog>
  );
}

/** Shows the details of one item beside its list. */
export function Drawer({
  title,
  onClose,
  children,
}: {
  title: string;
  onClose: () => void;
  children: ComponentChildren;
}) {
  return (
    <Modal title={title} kind="drawer" onClose={onClose}>
      <div class="card-head">
        <h2>{title}</h2>
        <Button onClick={onClose}>Close</Button>
      </div>
      {children}
    </Modal>
  );
}

/** Shows a dialog until it calls `end`. */
function openDialog<T>(dialog: (end: (result: T) => void) => ComponentChildren): Promise<T> {
  const container = document.body.appendChild(document.createElement('div'));
  return new Promise((resolve) => {
    const end = (result: T): void => {
      render(null, container);
      container.remove();
      resolve(result);
    };
    render(dialog(end), container);
  });
}

/** Resolves with true once the action has succeeded, or false if the user cancels. */
export function confirmAction(question: Confirmation): Promise<boolean> {
  return openDialog((end) => <ConfirmDialog question={question} onEnd={end} />);
}

/** Shows what an action has returned, if anything. Escape does not dismiss it: it is shown once. */
export async function showResult(
  title: string,
  content: ComponentChildren,
  warnings: readonly string[] = [],
): Promise<void> {
  if (!content && warnings.length === 0) return;
  await openDialog<void>((end) => (
    <Modal title={title} kind="question" onClose={undefined}>
      <div class="result">
        <h2>{title}</h2>
        {content}
        {warnings.map((warning) => (
          <p key={warning} class="problem">
            Warning: {warning}
          </p>
        ))}
        <div class="toolbar">
          <Button onClick={() => end()}>Done</Button>
        </div>
      </div>
    </Modal>
  ));
}

interface ConfirmDialogProps {
  readonly question: Confirmation;
  /** Without it, the dialog cannot be dismissed. */
  readonly onEnd?: (isDone: boolean) => void;
}

export function ConfirmDialog({ question, onEnd }: ConfirmDialogProps) {
  const { title, text, verb, fields = [], isDestructive, requires, run, done } = question;
  const [problem, setProblem] = useState('');
  const [isRunning, setRunning] = useState(false);
  const [isHidden, setHidden] = useState(false);
  const [hash] = useState(location.hash);
  /** A confirmation belongs to the screen that opened it. */
  const isLeft = (): boolean => onEnd !== undefined && location.hash !== hash;
  useLayoutEffect(() => {
    // A running action keeps its dialog, because its result may be shown only once.
    if (isRunning) return;
    const closeIfLeft = (): void => {
      if (isLeft()) onEnd?.(false);
    };
    addEventListener('hashchange', closeIfLeft);
    return () => removeEventListener('hashchange', closeIfLeft);
  }, [isRunning]);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    const values = new FormData(event.currentTarget as HTMLFormElement);
    setRunning(true);
    setHidden(false);
    setProblem('');
    try {
      await requires?.();
      await run(Object.fromEntries(values) as Record<string, string>);
      onEnd?.(true);
      if (done !== undefined) notify(done);
      reloadAll();
    } catch (error) {
      const message = withLabels((error as Error).message, fields);
      setProblem(message);
      if (isLeft()) {
        notify(`${title}: ${message}`);
        onEnd?.(false);
      }
    }
    setRunning(false);
  };
  // A request cannot be taken back. The dialog returns if it fails, and a result is still shown.
  const hide = (): void => {
    setHidden(true);
    notify(`${title}: still waiting for the answer.`);
  };
  const cancel = onEnd && (isRunning ? hide : () => onEnd(false));
  return (
    <Modal title={title} kind="question" onClose={cancel} isHidden={isRunning && isHidden}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        <p>{text}</p>
        {fields.map((field) => (
          <Input key={field.name} field={field} />
        ))}
        <p class="problem" role="alert">
          {problem || null}
        </p>
        <div class="toolbar">
          {isRunning && <progress aria-label="Waiting for the answer" />}
          {cancel && <Button onClick={cancel}>{isRunning ? 'Hide' : 'Cancel'}</Button>}
          <button type="submit" class={isDestructive ? 'danger' : 'primary'} disabled={isRunning}>
            {verb}
          </button>
        </div>
      </form>
    </Modal>
  );
}

/** Replaces the API's field names in `name: problem; name.0: problem` with the form's labels. */
function withLabels(message: string, fields: readonly Field[]): string {
  return message.replace(/(^|; )(\w+)(?:\.\d+)?(?=: )/g, (all, before: string, name: string) => {
    const field = fields.find((each) => each.name === name);
    return field ? before + field.label : all;
  });
}

/** Reads the field `name` as a whole number. An empty field gives undefined, never 0. */
export function optionalNumber(
  values: Readonly<Record<string, string>>,
  name: string,
): number | undefined {
  const text = values[name]?.trim();
  if (!text) return undefined;
  if (!/^-?\d+$/.test(text)) throw new Error(`${name}: expected a whole number`);
  if (!Number.isSafeInteger(Number(text))) throw new Error(`${name}: has too many digits`);
  return Number(text);
}

function Input({ field }: { field: Field }) {
  const { name, label, type = 'text', value = '', autocomplete = 'off', known = [] } = field;
  const id = `field-${name}`;
  const hintId = field.hint ? `hint-${name}` : undefined;
  const shared = {
    id,
    name,
    autocomplete,
    defaultValue: value,
    required: field.isRequired,
    'aria-describedby': hintId,
  };
  if (type === 'checkbox')
    return (
      <label class="check">
        <input type="checkbox" name={name} /> {label}
      </label>
    );
  return (
    <>
      <label for={id}>{label}</label>
      {type === 'long' && <textarea {...shared} />}
      {type === 'password' && <input {...shared} type="password" />}
      {type === 'text' && <input {...shared} type="text" list={`known-${name}`} />}
      {field.hint && (
        <p id={hintId} class="quiet hint">
          {field.hint}
        </p>
      )}
      {known.length > 0 && (
        <datalist id={`known-${name}`}>
          {known.map((each) => (
            <option key={each} value={each} />
          ))}
        </datalist>
      )}
    </>
  );
}
