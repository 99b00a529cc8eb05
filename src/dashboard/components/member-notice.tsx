// A warning about the member that answers this page, with links to the same view on the others.

import type { ComponentChildren } from 'preact';
import { members } from '../members.js';

export function MemberNotice({ children }: { children: ComponentChildren }) {
  return (
    <p class="notice odd">
      {children}
      {members.others.map(({ id, url }) => (
        <a key={id} href={`${url}/${location.hash}`}>
          {id}
        </a>
      ))}
    </p>
  );
}
