// The order of Helios versions. As text, 0.10.0 would precede 0.9.0.

/** Compares release numbers, and ignores the commit. An empty version is the lowest. */
export function compareVersions(a: string, b: string): number {
  return a.split('+')[0]!.localeCompare(b.split('+')[0]!, 'en', { numeric: true });
}
