// The advice that messages give in a Kubernetes DaemonSet.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { adaptAdvice } from './daemonset.ts'

const DOCTOR = join(import.meta.dirname, '../daemon/diagnostics/doctor')

test('advice for systemd is rewritten only in a DaemonSet', t => {
  const cases = {
    'set plane.workers in the configuration file, then run: systemctl restart tapmesh':
      'set plane.workers in TAPMESH_SETTINGS of the DaemonSet',
    'modprobe -a tun && systemctl restart tapmesh':
      'modprobe -a tun && kubectl -n tapmesh rollout restart daemonset/tapmesh',
    'install tapmesh 1.2.0 on node2, then run: systemctl restart tapmesh':
      'apply the manifest and image of tapmesh 1.2.0',
    'stop it, or change mesh.port on all nodes': 'stop it, or set mesh.port in TAPMESH_SETTINGS of the DaemonSet',
    'run `systemctl disable --now tapmesh` there': 'run `systemctl disable --now tapmesh` there',
  }
  for (const [text, expected] of Object.entries(cases)) {
    t.is(adaptAdvice(text, true), expected)
    t.is(adaptAdvice(text, false), text)
  }
})

test('no fix of the doctor needs the unit or the file of a host', t => {
  const lines = readdirSync(DOCTOR, { recursive: true, encoding: 'utf8' }).filter(name => /^[^.]*\.ts$/.test(name))
    .flatMap(name => readFileSync(join(DOCTOR, name), 'utf8').replaceAll('\\`', '`').split('\n'))
  const isForHost = (line: string) => /systemctl|journalctl|tapmesh\.yaml|in the configuration file/.test(line)
  t.true(lines.some(isForHost))
  t.deepEqual(lines.map(line => adaptAdvice(line, true)).filter(isForHost), [])
})
