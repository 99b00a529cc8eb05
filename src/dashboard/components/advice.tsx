// Shows the text of a finding. Each command in it has a button that copies it.

import { useRef } from 'preact/hooks';
import { splitAdvice } from '../../base/advice-commands.js';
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
  const code = useRef<HTMLElement>(null);
  return (
    <span class="command">
      <code ref={code}>{text}</code>
      <button
        type="button"
        title="Copy"
        aria-label={`Copy ${text}`}
        onClick={() => copy(code.current!)}
      >
        <Icon name="copy" />
      </button>
    </span>
  );
}

/** Copies a selection, because pages on plain HTTP have no Clipboard API. */
function copy(element: HTMLElement): void {
  getSelection()?.selectAllChildren(element);
  notify(
    document.execCommand('copy')
      ? 'Copied the command.'
      : 'The command is selected. Copy it with the keyboard.',
  );
}
