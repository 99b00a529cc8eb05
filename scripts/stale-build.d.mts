export function isStale(root: string, stamp: string, inputs: readonly string[]): boolean;
export function isBuildStale(): boolean;
