// The feature gate of change feeds.

export const FEEDS_LEVEL = 5;
