// Line icons on a grid of 24 by 24. They are decorative, so screen readers skip them.

const CIRCLE = 'M12 3a9 9 0 1 0 0 18a9 9 0 1 0 0-18';

const PATHS = {
  overview: 'M4 4h6v9H4zM14 4h6v4h-6zM14 12h6v8h-6zM4 17h6v3H4z',
  cluster: 'M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4',
  keys: 'M8 12a4 4 0 1 0 0 8a4 4 0 1 0 0-8M11 13l9-9M17 7l3 3M14 10l2 2',
  activity: 'M3 13h4l3-8l4 14l3-6h4',
  mail: 'M3 5h18v14H3zM3 7l9 6l9-6',
  jobs: 'M3 6l2 2l3-4M3 13l2 2l3-4M4 20h3M12 6h9M12 13h9M12 20h9',
  good: `${CIRCLE}M8 12l3 3l5-6`,
  warning: 'M12 4l9 16H3zM12 10v4M12 17v.1',
  problem: `${CIRCLE}M9 9l6 6M15 9l-6 6`,
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  lock: 'M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3',
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
