// Together, the processes send twice the quota. Enough calls follow any failover to use it up.

export const PROCESSES = 3;
export const QUOTA = 150;
export const CALLS_PER_PROCESS = (2 * QUOTA) / PROCESSES;
export const CALL_INTERVAL_MS = 100;
export const FAULT_AFTER_MS = 1_500;
