// Shows the text of a finding. Each command in it has a button that copies it.

import { useRef } from 'preact/hooks';
import { splitAdvice } from '../../base/reports/advice-commands.js';
import { notify } from '../shell/notification.js';
import { Icon } from './icon.js';

export function Advice({ text }: { text: string }) {
  return (
    <>
      {splitAdvice(text).map((part, at) =>
        part.isCommand ? <Command key={at} text={part.text} /> : part.text,
      )}
    </>
  );
}

export function Command({ text }: { text: string }) {
  return <Copyable text={text} what="the command" label={text} />;
}

interface CopyableProps {
  readonly text: string;
  /** Names the text in the notification. */
  readonly what: string;
  /** Names the text for screen readers; `what` by default. */
  readonly label?: string;
}

export function Copyable({ text, what, label = what }: CopyableProps) {
  const code = useRef<HTMLElement>(null);
  return (
    <span class="command">
      <code ref={code}>{text}</code>
      <button
        type="button"
        title="Copy"
        aria-label={`Copy ${label}`}
        onClick={() => copy(code.current!, what)}
      >
        <Icon name="copy" />
      </button>
    </span>
  );
}

/** Copies a selection, because pages on plain HTTP have no Clipboard API. */
function copy(element: HTMLElement, what: string): void {
  getSelection()?.selectAllChildren(element);
  notify(
    document.execCommand('copy')
      ? `Copied ${what}.`
      : `Selected ${what}. Copy it with the keyboard.`,
  );
}
