/** The rule is tried on texts. Nothing here opens a socket. */
import { expect, test } from 'vitest'
import { isPrivateAddress } from '../../../src/adapters/webhooks/private-address.ts'

const inAllForms = (text: string) => text.split(/\s+/).flatMap((v4) => [v4, `::ffff:${v4}`, `64:ff9b::${v4}`])

test('private, loopback, link-local, shared and reserved addresses are private, also inside IPv6', () => {
  const v4 = `0.0.0.0 10.0.0.0 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.1 127.255.255.255 169.254.0.0 169.254.255.255
    172.16.0.0 172.31.255.255 192.0.0.1 192.168.0.0 192.168.255.255 198.19.0.1 224.0.0.1 255.255.255.255
    168.63.129.16 192.0.2.255 192.88.99.1 198.51.100.0 203.0.113.255`
  const v6 =
    ':: ::1 ::7f00:1 ::ffff:7f00:1 fc00::1 FDFF::1 fe80::1 fe80::1%eth0 fec0::1 ff02::1 64:ff9b:1::1 2002:a00:1:: 2001::1 2001:2::1 2001:db8::1 3fff:fff::1'
  expect([...inAllForms(v4), ...v6.split(' '), '', 'a name'].filter((one) => !isPrivateAddress(one))).toEqual([])
})

test('their neighbours are public', () => {
  const v4 = `9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 169.253.255.255 169.255.0.0
    172.15.255.255 172.32.0.0 192.167.255.255 192.169.0.0 223.255.255.255 168.63.129.17 192.0.3.0 198.51.101.0 203.0.114.0`
  expect(
    [...inAllForms(v4), '2001:200::', '2001:db9::', '2003::', '3fff:1000::', '2a00::'].filter(isPrivateAddress),
  ).toEqual([])
})
