// Reads and changes the page's URL.

import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { linkTo, type PageUrl, parseUrl, type UrlParams } from './url.js';

export const UrlContext = createContext(parseUrl(location));

export function useUrl(): PageUrl {
  return useContext(UrlContext);
}

/** A link to the current section, with some parameters changed. */
export function linkWith(changes: UrlParams): string {
  const { view, section, params } = parseUrl(location);
  return linkTo(section === '' ? view : `${view}/${section}`, { ...params, ...changes });
}

export function setParams(changes: UrlParams): void {
  location.hash = linkWith(changes);
}
