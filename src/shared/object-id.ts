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

/** The type of a value that is read back from a store. */
export type IdsAsText<T> = [HasNoId<T>] extends [never] ? Replaced<T> : T

/** Refuses a handler whose payload claims an ObjectId. */
export type WithoutObjectId<Payload> = [HasNoId<Payload>] extends [never]
  ? 'The handler gets an ObjectId as a string: type it as string, and pass String(id) to start'
  : unknown

type Replaced<T> = T extends ObjectIdLike ? string : { [Name in keyof T]: IdsAsText<T[Name]> }

/** `never` is the failing case because only then the compiler accepts a generic function that passes its own `T` on. */
type HasNoId<T> = [IdsIn<T>] extends [never] ? true : never

/** Looks five levels deep, which ends recursive types. */
type IdsIn<T, Levels extends unknown[] = []> = 0 extends 1 & T
  ? never
  : T extends ObjectIdLike
    ? T
    : Levels['length'] extends 5
      ? never
      : T extends object
        ? IdsIn<T extends readonly (infer Item)[] ? Item : T[keyof T], [...Levels, 0]>
        : never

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
