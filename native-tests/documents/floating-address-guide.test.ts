// The guide to floating addresses prints what it shows.
import { testPages } from '../harness/pages.ts'
import { guide } from './guide.ts'

testPages({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 3 }, needs: { tools: ['curl'] } }, [
  guide('floating-address', { retried: /^(?:curl|tapmesh (?:address ls|network rm)) / }),
])
