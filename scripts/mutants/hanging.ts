/**
 * Mutants that stop work for ever, so that their test can only wait in vain. They are reported as hanging, never as killed,
 * and do not fail the run. If a mutant causes a wrong result, give its test an assertion instead.
 */
export const HANGING: ReadonlySet<string> = new Set(['failed-look-waits-for-the-next-poll'])
