// The examples of the tutorial and of the reference pages print what the pages show.
import { testPages } from '../harness/pages.ts'

const needs = { tools: ['curl', 'jq', 'ping'] }

// A page that begins with "scripts/lab up" finds hosts that have the timers of tests, and starts their daemons.
testPages({ nodes: 3, daemons: false, needs }, [{ path: 'docs/tutorial.md', translations: ['docs/tutorial.zh-CN.md'] }])

testPages({ nodes: 3, peers: 'cluster', needs }, [{ path: 'docs/reference/api.md' }])

// It waits for a node to be declared dead.
testPages({ nodes: 3, daemons: false, timers: { failureDetectionMultiplier: 2 }, needs }, [
  { path: 'docs/reference/lab.md' },
])
