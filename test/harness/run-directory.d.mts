export function createRunDirectory(parent: string): string;
