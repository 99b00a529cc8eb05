// Limits of the routes with which a client lists the IDs of jobs or messages, and then changes
// exactly those. The dashboard does so for each confirmation.

import { z } from 'zod';

export const IDS_PER_REQUEST_MAX = 5000;
/** Has room for that many IDs of the greatest length. */
export const IDS_BODY_MAX = 4 * 1024 * 1024;

export const idListSchema = z.array(z.string()).min(1).max(IDS_PER_REQUEST_MAX).optional();

export const cursorSchema = z
  .string()
  .regex(/^\d{1,19}$/)
  .optional()
  .describe('The value of next in the previous response');
