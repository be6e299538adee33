// The guide to IPv6 prints what it shows.
import { testPages } from '../harness/pages.ts'
import { guide } from './guide.ts'

testPages({ nodes: 3, peers: 'cluster', ipv6: true, needs: { tools: ['curl', 'dig', 'python3'] } }, [
  // The guide chooses host number 100 itself.
  guide('ipv6', { varying: [[/(?<=10\.22\.0\.|fd00:22::)[0-9a-f]\b/g, 'HOST'], [/(?<=\]):\d{5}\b/g, ':PORT']] }),
])
