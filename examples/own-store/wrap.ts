// #region wrap
export function logged<Part extends object>(part: Part, log: (method: string) => void): Part {
  return new Proxy(part, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      return (...values: unknown[]) => {
        log(String(name))
        return member.apply(target, values)
      }
    },
  })
}
// #endregion
