/**
 * ObjectId: MongoDB's id, recognised without the driver. In a scope or a payload it is the same as its 24 hex digits.
 *
 * @module
 */

/** An ObjectId of MongoDB's driver or of Mongoose. */
export interface ObjectIdLike {
  readonly _bsontype: 'ObjectId'
  toHexString(): string
  toString(): string
}

/** Parsed JSON can have the tag, but not the method. */
export function isObjectId(value: unknown): value is ObjectIdLike {
  const id = value as Partial<ObjectIdLike> | null | undefined
  return typeof id?.toHexString === 'function' && id._bsontype === 'ObjectId'
}

/** JSON data as it is read back from a store. Parts without an ObjectId are not copied. */
export function withIdsAsText(value: unknown): unknown {
  if (isObjectId(value)) return value.toHexString()
  if (typeof value !== 'object' || value === null) return value
  const members = Object.entries(value).map(([name, member]) => [name, withIdsAsText(member)] as const)
  if (members.every(([name, member]) => member === Reflect.get(value, name))) return value
  return Array.isArray(value) ? members.map(([, member]) => member) : Object.fromEntries(members)
}
