import { inject } from 'vitest'

/** Start-up options that change how the server writes and reads values. */
export const UNUSUAL_SETTINGS: string = [
  'datestyle=SQL,DMY',
  'timezone=Asia/Kathmandu',
  'intervalstyle=sql_standard',
  'bytea_output=escape',
  // PostgreSQL 19 refuses this value.
  ...((inject('postgresMajor') ?? 0) < 19 ? ['standard_conforming_strings=off'] : []),
  'extra_float_digits=-15',
]
  .map((setting) => `-c ${setting}`)
  .join(' ')
