// The service map's graph and layout: what is drawn, that nothing overlaps, and that nothing moves.
import test from 'ava'
import fc from '../../../../base/fast-check.test-kit.ts'
import type { ClusterFlowView } from '../../../client.ts'
import { makeFlow, makeLargeMap } from '../../map.test-kit.ts'
import { emptyView, type ProblemItem, type ServiceItem } from '../../model.ts'
import { WORDS } from '../words.ts'
import { geometryOf, overlap, type Point, type Rect } from './geometry.ts'
import { ADDRESSES_MAX, focusOn, type Graph, graphOf, problemsOf } from './graph.ts'
import { LABEL_STYLES, labelEveryEdge } from './labels.ts'
import { arrange, extend } from './layout.ts'
import { probeOf } from './probe.ts'
import { connectionProblems, independentFailures } from './problems.ts'
import { MAP_WORDS, portText, verdictOf } from './words.ts'

const graphWith = (...flows: ClusterFlowView[]): Graph => graphOf(emptyView(), flows)
const anyOverlap = (all: readonly Rect[]): boolean => all.some((a, n) => all.slice(0, n).some(b => overlap(a, b)))

const SERVICE = { stack: null, ports: [] } as unknown as ServiceItem

test('boxes are grouped by stack, namespace and kind', t => {
  const { boxes } = graphWith(makeFlow('outside:*', 'shop_web', 80),
    makeFlow('pod:prod/api', 'outside:example.com', 443), makeFlow('task:a', 'db', 1))
  t.deepEqual([...boxes.values()].map(({ group, label }) => `${group} ${label}`),
    ['clients *', 'outside example.com', 'namespace:prod api', 'services db', 'stack:shop web', 'tasks a'])
})

test('one failing replica marks the edge, and rates add up', t => {
  const graph = graphWith(makeFlow('a', 'b', 80), makeFlow('a', 'b', 80, { verdict: 'refused' }),
    makeFlow('b', 'c', 80))
  t.like(graph.edges, [{ verdict: 'refused', ratePerSecond: 2 }, { verdict: 'answered' }])
  t.deepEqual([...problemsOf(graph).boxes.keys()], ['service:a', 'service:b'])
  t.deepEqual([...focusOn(graph, 'service:b').boxes.values()].map(({ group }) => group), ['sources', 'services',
    'destinations'])
})

test('a removed service leaves the map once its connections stop', t => {
  const view = { ...emptyView(), services: new Map([['db', SERVICE]]) }
  const idle = { verdict: 'refused', ratePerSecond: 0 } as const
  const { boxes, edges } = graphOf(view, [makeFlow('old', 'db', 1, idle), makeFlow('db', 'old', 1, idle),
    makeFlow('task:a', 'db', 1, idle), makeFlow('new', 'db', 1)])
  t.deepEqual([...boxes.keys()], ['service:db', 'service:new', 'task:a'])
  t.is(edges.length, 2)
})

test('the texts blame neither scaling for a global service nor the load balancer for a lookup', t => {
  t.is(WORDS.en.running(0, 0, true), 'no eligible node')
  const lookup = makeFlow('a', 'b', null, { protocol: 'dns', verdict: 'refused', hasNoBackend: true })
  t.regex(MAP_WORDS.en.cause(lookup, 'a', 'b'), /does not resolve/)
  const [edge] = graphWith(lookup).edges
  t.deepEqual([verdictOf(edge!, MAP_WORDS.en), portText(edge!, MAP_WORDS.en)], ['no available task', 'name lookup'])
})

test('a crash is listed once, and a closed port is a problem but a denial is not', t => {
  const refused = { verdict: 'refused' } as const
  const graph = graphOf({ ...emptyView(), services: new Map(['a', 'b', 'mailer', 'off'].map(name => [name, SERVICE])),
    problems: new Map([['', { kind: 'crashLoop', subject: 'mailer' } as ProblemItem]]) }, [
    makeFlow('a', 'mailer', 25, refused), makeFlow('b', 'mailer', 25, { ...refused, hasNoBackend: true }),
    makeFlow('a', 'mailer', null, { ...refused, protocol: 'dns', hasNoBackend: true }),
    makeFlow('a', 'b', 1, refused), makeFlow('a', 'b', 2, { ...refused, count: 1 }),
    makeFlow('a', 'b', 3, { verdict: 'denied' }), makeFlow('a', 'b', 4, { verdict: 'unanswered' }),
    makeFlow('a', 'b', 5, { verdict: 'unanswered', protocol: 'udp' }),
    makeFlow('a', 'off', 6, { ...refused, hasNoBackend: true }),
  ])
  t.deepEqual(independentFailures(graph).map(({ port }) => parseInt(port)), [1, 2, 3, 4, 5, 6])
  t.deepEqual(connectionProblems(graph, MAP_WORDS.en).map(([, { kind, subject }]) => `${subject} ${kind}`),
    ['a → b 1/tcp refused', 'a → b 4/tcp unanswered'])
})

/** From the SVG path itself, not from the outline that the placement uses. */
function pointsOf(path: string): Point[] {
  const numbers = path.match(/-?[\d.]+/g)!.map(Number)
  const steps = Array.from({ length: 101 }, (_, n) => n / 100)
  return numbers.flatMap((_, at) =>
    at % 8 !== 0 ? [] : steps.flatMap(t => {
      const curve = (n: number): number =>
        [(1 - t) ** 3, 3 * t * (1 - t) ** 2, 3 * t * t * (1 - t), t ** 3]
          .reduce((sum, weight, i) => sum + weight * numbers[n + 2 * i]!, 0)
      const line = (n: number): number => numbers[n]! + t * ((numbers[n - 2] ?? numbers[n]!) - numbers[n]!)
      return [{ x: curve(at), y: curve(at + 1) }, { x: line(at), y: line(at + 1) }]
    })
  )
}

test('every edge has a label, which covers no edge, box or other label', async t => {
  const end = fc.constantFrom('s_a', 's_b', 's_c', 's_d', 'task:e', 'outside:f')
  const flows = fc.array(fc.tuple(end, end, fc.nat(3)), { maxLength: 12, size: 'max' })
  const parallel = [1, 2, 3, 4].map((port): [string, string, number] => ['s_a', 's_b', port])
  await fc.assert(fc.property(flows, fc.boolean(), (ends, isVertical) => {
    const graph = graphWith(...ends.map(([from, to, port]) => makeFlow(from, to, port)))
    const geometry = geometryOf(arrange(graph, isVertical), graph)
    const labels = [...labelEveryEdge({ geometry, graph, text: MAP_WORDS.en }, LABEL_STYLES.full).values()]
    t.is(labels.length, graph.edges.length)
    t.false(anyOverlap([...labels, ...geometry.boxes.values()]))
    t.deepEqual([...geometry.routes.values()].flatMap(({ path }) => pointsOf(path))
      .filter(({ x, y }) => labels.some(label => overlap(label, { x: x - 1, y: y - 1, width: 2, height: 2 }))), [])
  }), { numRuns: 12, examples: [[parallel, false], [parallel, true]] as never })
})

test('surplus outside addresses share a box, but a failing one keeps its own', t => {
  const { boxes } = graphWith(
    ...Array.from({ length: 50 },
      (_, n) => makeFlow('a', `outside:192.0.2.${n}`, 80, n === 49 ? { verdict: 'unanswered' } : {})),
  )
  t.is(boxes.size, 1 + ADDRESSES_MAX + 1)
  t.true(boxes.has('outside:192.0.2.49') && boxes.has('outside:*'))
})

test('tiers follow the direction of their connections', t => {
  const { cells } = arrange(
    graphWith(makeFlow('s_api', 's_db', 1), makeFlow('s_web', 's_api', 1), makeFlow('outside:*', 's_web', 1),
      makeFlow('s_api', 'outside:x', 1)),
    false,
  )
  t.deepEqual(
    ['client:*', 'service:s_web', 'service:s_api', 'service:s_db', 'outside:x'].map(id => cells.get(id)!.rank),
    [0, 1, 2, 3, 4],
  )
})

test('as boxes and edges come and go, no box moves, overlaps another or leaves its group', async t => {
  const end = fc.tuple(fc.constantFrom('', 'a_', 'b_', 'task:', 'outside:'), fc.nat(6)).map(parts => parts.join(''))
  const graphs = fc.array(fc.tuple(end, end), { maxLength: 20, size: 'max' }).map(pairs =>
    graphWith(...pairs.map(([a, b]) => makeFlow(a, b, 80)))
  )
  await fc.assert(fc.property(fc.array(graphs, { minLength: 2, maxLength: 4 }), fc.boolean(), (steps, isVertical) => {
    let layout = arrange(steps[0]!, isVertical)
    let before = geometryOf(layout, steps[0]!).boxes
    for (const graph of steps) {
      layout = extend(layout, graph)
      const { boxes, frames, routes } = geometryOf(layout, graph)
      t.false(anyOverlap([...boxes.values()]) || anyOverlap(frames))
      t.notRegex([...routes.values()].map(({ path }) => path).join(), /NaN/)
      for (const [id, rect] of boxes) {
        t.deepEqual(rect, before.get(id) ?? rect)
        t.is(frames.find(frame => overlap(frame, rect))?.group, graph.boxes.get(id)!.group)
      }
      before = boxes
    }
  }), { numRuns: 20 })
})

test('100 services without stacks still fit a screen', t => {
  const graph = graphWith(
    ...makeLargeMap().flows.map(flow => ({ ...flow, source: { ...flow.source, stack: null },
      destination: { ...flow.destination, stack: null } })
    ),
  )
  const { height, width } = geometryOf(arrange(graph, false), graph).bounds
  t.true(width < 3000 && height < 1400, `${width} × ${height}`)
})

test('an edge is traced by its protocol and port, and only simulated on the egress interface', t => {
  const probe = (...flow: Parameters<typeof makeFlow>) => probeOf(makeFlow(...flow), 'node9', 1)
  t.deepEqual(probe('a', 'b', 53, { protocol: 'udp' }), { whatIf: { packet: 'udp a > b:53', network: 'mynet' },
    trace: { from: 'a', to: 'b', protocol: 'udp', port: 53, network: 'mynet', count: 1 } })
  t.deepEqual(probe('a', 'outside:x', 443, { network: null }), { trace: null,
    whatIf: { packet: 'tcp a > 10.0.1.3:443' } })
  t.like(probe('outside:*', 'b', 80, { publishedPort: 8080 }), { trace: { to: 'b', port: 8080 },
    whatIf: { packet: 'tcp 192.0.2.1 > node1:8080' } })
  t.is(probe('a', 'b', null), null)
})
