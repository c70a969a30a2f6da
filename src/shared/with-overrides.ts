/**
 * With overrides: an object with some members replaced. The others stay those of the original, whose class may have private ones.
 *
 * @module
 */

export function withOverrides<T extends object>(original: T, members: Partial<T>): T {
  // The original is not the target, because a proxy may not replace the members of a frozen one.
  return new Proxy(members as T, {
    get(own, name) {
      if (Object.hasOwn(own, name)) return Reflect.get(own, name)
      const member: unknown = Reflect.get(original, name)
      // On postgres.js `tx` is a function, whose members a bound copy would lack.
      return typeof member === 'function' && name !== 'tx' ? member.bind(original) : member
    },
  })
}
