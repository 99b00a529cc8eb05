// What a connection says about the software behind it.

/** The library without the suffix of a framework, as in `ioredis(bullmq)`; empty if unknown. */
export function libraryOf({ libName }: { readonly libName: string }): string {
  return libName.split('(', 1)[0]!;
}

/** True for the mail programs, the CLI and `connectStore` of any release. */
export function isHeliosProgram({ name }: { readonly name: string }): boolean {
  return /^helios-(?:smtp|policy|proxy|cli|library)\b/.test(name);
}
