/**
 * Every event has its name in `event`. Earlier versions used `kind` or `type`, and other names for a few events.
 *
 * Neither member could serve all events: `kind` is also the kind of a job, and `type` the type of a message. The code
 * reports events without them, and each `events.ts` adds its deprecated member just before `onEvent` is called.
 *
 * @module
 */

/** The earlier name of an event. `Renamed` lists the events whose name has changed. */
export type FormerName<Name, Renamed> = Name extends keyof Renamed ? Renamed[Name] : Name

export function formerName(name: string, renamed: Readonly<Record<string, string>>): string {
  return renamed[name] ?? name
}
