// The URL of a view is `#/view/section?name=value`. A fragment works under any proxy path.

/** Empty and undefined values are left out of a URL. */
export type UrlParams = Readonly<Record<string, string | undefined>>;

export interface PageUrl {
  readonly view: string;
  /** Empty for the first section of the view. */
  readonly section: string;
  readonly params: UrlParams;
}

export function parseUrl({ hash, pathname }: { hash: string; pathname: string }): PageUrl {
  const [, view, section = '', query] = /^#\/(\w+)\/?(\w*)\??(.*)$/.exec(hash) ?? [];
  return {
    view: view ?? (pathname.endsWith('/cluster') ? 'cluster' : 'overview'),
    section,
    params: Object.fromEntries(new URLSearchParams(query)),
  };
}

export function withQuery(path: string, params: UrlParams): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) if (value) query.set(name, value);
  return String(query) === '' ? path : `${path}?${query}`;
}

/** `path` is `view` or `view/section`. */
export function linkTo(path: string, params: UrlParams = {}): string {
  return withQuery(`#/${path}`, params);
}
