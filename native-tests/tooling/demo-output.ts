// What a successful scripts/demo must have printed.
import type { Test } from 'tap'

const SHOWN: Readonly<Record<string, RegExp>> = {
  'gossip tables': /^node2\s+"address":"10\.0\.1\.12"/m,
  'ping': /^64 bytes from 10\.0\.1\.12/m,
  'VXLAN': /> 192\.168\.56\.12\.4789: VXLAN/,
  'curl': /^RemoteAddr: 10\.0\.1\.11:/m,
  'round robin': /^((?:Hostname: \w+\n){3})\1/m,
  'fwmark table': /^FWM +256 rr$/m,
  'published port': /(?:.*http:\/\/node[123]:8080\/.*\nHostname: \w+\n){3}/,
  'trace': /^tcp task1 → web:80/m,
  'summary': /^Shown in \d+ s:\n(?:\[ok\] .*\n){9}/m,
}

export function checkDemoOutput(t: Test, output: string): void {
  for (const [what, pattern] of Object.entries(SHOWN)) t.match(output, pattern, what)
}
