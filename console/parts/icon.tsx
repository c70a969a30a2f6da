/**
 * Icons, drawn on a grid of 24. Each stands beside a word, so screen readers skip them.
 *
 * @module
 */

const circle = 'M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0'

const PATHS = {
  alert: 'M12 4l9.500 16h-19zM12 10v4.500M12 17.400v.1',
  search: 'M4 10.500a6.500 6.500 0 1 0 13 0a6.500 6.500 0 1 0-13 0M15.500 15.500l5 5',
  job: 'M4 6h16M4 12h16M4 18h10',
  message: 'M3 6h18v13H3zM3 7l9 7l9-7',
  pulse: 'M2 12h5l3-7l4 14l3-7h5',
  file: 'M6 3h8l5 5v13H6zM14 3v5h5M9.500 13h6M9.500 17h6',
  person: 'M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4.500 20.500c1-7 14-7 15 0',
  check: 'M5 12.500l4.500 4.500L19 7.500',
  cross: 'M6.500 6.500l11 11M17.500 6.500l-11 11',
  repeat: 'M19.500 13a7.500 7.500 0 1 1-2-6l2 2M19.500 4v5h-5',
  bolt: 'M13.500 3L5.500 13.500h6L10.500 21l8-10.500h-6z',
  question: 'M8 8.500c0-5 8-5 8 0c0 3-4 3-4 6.500M12 19.400v.1',
  call: 'M6 18L18 6M9 6h9v9',
  play: 'M8 5.500l10 6.500l-10 6.500z',
  clock: `${circle}M12 7v5l3.500 2`,
  info: `${circle}M12 11v5.500M12 7.600v.1`,
  theme: `${circle}M12 3v18M12 8l5-3.300M12 13l8.300-5M12 18l9-5.500`,
  lock: 'M5 11h14v10H5zM8 11V8a4 4 0 0 1 8 0v3',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  dot: 'M10 12a2 2 0 1 0 4 0a2 2 0 1 0-4 0',
  one: 'M9 9l3.500-2.500v11',
} as const

export type IconName = keyof typeof PATHS

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}
