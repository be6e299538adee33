// The guide to second addresses prints what it shows.
import { testPages } from '../harness/pages.ts'
import { guide } from './guide.ts'

testPages({ nodes: 3, peers: 'cluster', needs: { tools: ['curl', 'keepalived'] } }, [
  guide('second-address', { varying: [[/(?<=Hostname: )node[23]/g, 'MASTER']] }),
])
