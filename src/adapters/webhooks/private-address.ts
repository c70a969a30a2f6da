/**
 * Private address: an IP address that no server on the internet can have, so that it leads into the sender's own network. Pure.
 *
 * @module
 */

import { BlockList, isIPv4, isIPv6 } from 'node:net'

/** From IANA's registry of special addresses; the last one has multicast and the reserved rest. */
const PRIVATE_V4 = [
  ['0.0.0.0', 8],
  ['10.0.0.0', 8],
  ['100.64.0.0', 10],
  ['127.0.0.0', 8],
  // Azure's platform service, which each of its virtual machines reaches.
  ['168.63.129.16', 32],
  ['169.254.0.0', 16],
  ['172.16.0.0', 12],
  ['192.0.0.0', 24],
  ['192.0.2.0', 24],
  ['192.88.99.0', 24],
  ['192.168.0.0', 16],
  ['198.18.0.0', 15],
  ['198.51.100.0', 24],
  ['203.0.113.0', 24],
  ['224.0.0.0', 3],
] as const
/** Inside the routed range: the IETF's protocols with Teredo, documentation, and 6to4. Teredo and 6to4 tunnel to any IPv4 address. */
const PRIVATE_V6 = [
  ['2001::', 23],
  ['2001:db8::', 32],
  ['2002::', 16],
  ['3fff::', 20],
] as const
/** An IPv4 address follows: a mapped one, or one behind NAT64. */
const CARRIERS = ['::ffff:', '64:ff9b::']

const refused = new BlockList()
const routedV6 = new BlockList()
for (const [start, bits] of PRIVATE_V4) {
  refused.addSubnet(start, bits, 'ipv4')
  for (const carrier of CARRIERS) refused.addSubnet(carrier + start, 96 + bits, 'ipv6')
}
for (const [start, bits] of PRIVATE_V6) refused.addSubnet(start, bits, 'ipv6')
routedV6.addSubnet('2000::', 3, 'ipv6')
for (const carrier of CARRIERS) routedV6.addSubnet(`${carrier}0.0.0.0`, 96, 'ipv6')

/** Also true for a text that is not an address. */
export function isPrivateAddress(address: string): boolean {
  if (isIPv4(address)) return refused.check(address, 'ipv4')
  return !isIPv6(address) || !routedV6.check(address, 'ipv6') || refused.check(address, 'ipv6')
}
