/**
 * Bugs: the lines at which the shop fails. The build keeps this file apart, because the place of an error is never in the
 * library's own chunks.
 *
 * @module
 */

export function refundAccount(): never {
  throw new Error('the account for refunds is not set')
}

export function bookShipment(): never {
  throw new Error('the carrier does not know the postcode')
}

export function countStock(refusal: (message: string) => Error): never {
  throw refusal('the warehouse "north" is not known')
}
