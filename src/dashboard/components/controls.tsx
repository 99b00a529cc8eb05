// Buttons, tabs and search forms.

import type { ComponentChildren, FunctionComponent } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { count } from '../format.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { reloadAll } from '../shell/polling.js';
import { linkTo } from '../shell/url.js';

interface ButtonProps {
  readonly onClick: () => unknown;
  readonly disabled?: boolean;
  /** Tells screen readers which row or node the button belongs to. */
  readonly about?: string;
  readonly children: ComponentChildren;
}

/** Ignores further clicks until `onClick` has finished, which may take long to open its dialog. */
export function Button({ onClick, disabled, about, children }: ButtonProps) {
  const isBusy = useRef(false);
  const click = async (): Promise<void> => {
    if (isBusy.current) return;
    isBusy.current = true;
    try {
      await onClick();
    } finally {
      isBusy.current = false;
    }
  };
  return (
    <button type="button" disabled={disabled} aria-description={about} onClick={click}>
      {children}
    </button>
  );
}

export interface ViewSection {
  /** The second segment of the URL. It may be empty for the first section. */
  readonly name: string;
  readonly title: string;
  readonly Page: FunctionComponent;
}

/** Links to the sections of a view, followed by the current section. */
export function Sections({ sections }: { sections: readonly ViewSection[] }) {
  const { view, section } = useUrl();
  const current = sections.find(({ name }) => name === section) ?? sections[0]!;
  return (
    <>
      <nav class="sections" aria-label="Sections">
        {sections.map(({ name, title }) => (
          <a
            key={name}
            href={linkTo(name === '' ? view : `${view}/${name}`)}
            aria-current={name === current.name && 'page'}
          >
            {title}
          </a>
        ))}
      </nav>
      <current.Page />
    </>
  );
}

export type Choices = readonly (readonly [value: string, label: string])[];

interface TabsProps {
  readonly choices: Choices;
  readonly value: string;
  readonly counts?: Readonly<Record<string, number>>;
  readonly onChange: (value: string) => void;
}

/** Switches between filters within a card. */
export function Tabs({ choices, value, counts = {}, onChange }: TabsProps) {
  return (
    <div class="tabs">
      {choices.map(([each, label]) => (
        <button
          key={each}
          type="button"
          aria-pressed={each === value}
          onClick={() => onChange(each)}
        >
          {label} {counts[each] !== undefined && <span>{count(counts[each])}</span>}
        </button>
      ))}
    </div>
  );
}

/** Writes its trimmed fields to the URL. `resets` lists parameters that a new search clears. */
export function SearchForm({
  resets = [],
  untrimmed,
  children,
}: {
  resets?: readonly string[];
  untrimmed?: string;
  children: ComponentChildren;
}) {
  const search = (event: Event): void => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    for (const name of resets) fields.set(name, '');
    const before = location.hash;
    const textOf = (name: string, text: string) => (name === untrimmed ? text : text.trim());
    setParams(
      Object.fromEntries([...fields].map(([name, text]) => [name, textOf(name, `${text}`)])),
    );
    if (location.hash === before) reloadAll();
  };
  // Typed text waits for Enter.
  const onInput = (event: Event): void => {
    if (!(event.target instanceof HTMLInputElement) || event.target.value === '') search(event);
  };
  return (
    <form class="search" onSubmit={search} onInput={onInput}>
      {children}
      <button type="submit">Search</button>
    </form>
  );
}

/** Copies a URL parameter into a field when the URL changes, but not while the user types. */
function useField<Field extends { value: string }>(name: string, initial = '') {
  const field = useRef<Field>(null);
  const value = useUrl().params[name] ?? initial;
  useLayoutEffect(() => {
    field.current!.value = value;
  }, [value]);
  return field;
}

export function SearchInput({ name, label }: { name: string; label: string }) {
  const field = useField<HTMLInputElement>(name);
  return <input ref={field} type="search" name={name} placeholder={label} aria-label={label} />;
}

export function SearchSelect({
  name,
  label,
  choices,
}: {
  name: string;
  label: string;
  choices: Choices;
}) {
  const field = useField<HTMLSelectElement>(name, choices[0]?.[0]);
  return (
    <select ref={field} name={name} aria-label={label}>
      {choices.map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  );
}
