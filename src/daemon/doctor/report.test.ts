// The findings in a report's archive.
import test from 'ava'
import { findingsText } from './report.ts'
import type { Diagnosis } from './views.ts'

test('hiding the output of a health check hides no other finding', t => {
  const finding = (text: string, mend: string) => ({ check: 'services', node: 'node1', text, mend })
  const diagnosis: Diagnosis = { nodes: ['node1'], notes: ['a note'], checks: [{ name: 'services', about: '',
    notTested: [],
    findings: [finding('web.1 is unhealthy: MARKER\nMARKER', 'fix web'), finding('db is down', 'fix db')],
  }] }
  t.is(findingsText(diagnosis),
    '2 findings of 1 checks\n\nnode1: web.1 is unhealthy: …\n  fix web\n\nnode1: db is down\n  fix db\n\na note')
})
