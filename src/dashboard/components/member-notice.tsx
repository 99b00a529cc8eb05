// A warning about the member that answers this page, with links to the same view on the others.

import type { ComponentChildren } from 'preact';
import { members } from '../members.js';

export function MemberNotice({ about, children }: { about: string; children: ComponentChildren }) {
  const others = members.all.filter(({ id, url }) => id !== about && /^https?:/.test(url));
  return (
    <p class="notice odd">
      {children}
      {others.map(({ id, url }) => (
        <a key={id} href={`${url}/${location.hash}`}>
          {id}
        </a>
      ))}
    </p>
  );
}
