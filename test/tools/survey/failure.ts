// Reports a row or a cluster that failed, and lets the survey go on.

export function reportFailure(name: string, error: Error): void {
  console.error(`FAILED ${name}: ${error.message.slice(0, 1000)}`);
  process.exitCode = 1;
}
