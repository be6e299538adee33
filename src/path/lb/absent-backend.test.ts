// Flows whose backend is on a node that has just gone down: the tables list it without a weight or an endpoint.
import test from 'ava'
import { ACK, answer, connect, datagram, got, serviceLab, serviceRow, SYN, tcpFrame, used,
  VIP } from './services.test-kit.ts'

const THERE = { id: 0, address: '10.0.1.9' }
const HERE = { id: 1, address: '10.0.1.3' }

/** With an established connection from port 5000, an opening one from 5001 and a UDP flow from 5002. */
function afterLoss(others = [HERE]) {
  const parts = serviceLab([THERE])
  const { client, lab, one, there } = parts
  connect(lab, client, [there], 5000)
  client.send(tcpFrame(client, VIP, [5001, 80], SYN))
  client.send(datagram(client, VIP, [5002, 80]))
  lab.run()
  there.takeAll()
  one.rows.remotes = []
  one.rows.services = [serviceRow([{ ...THERE, weight: 0 }, ...others])]
  one.adopt()
  return parts
}

test('an established connection is neither reset nor rejected, and continues when the node returns', t => {
  for (const others of [[HERE], []]) {
    const { client, here, lab, one, serve, there } = afterLoss(others)
    lab.advance(30_000)
    t.is(used(one), 1)
    client.send(tcpFrame(client, VIP, [5000, 80], ACK))
    lab.run()
    t.deepEqual([[client, here, there].flatMap(got), one.drops()], [[], { no_vtep: 1 }])
    serve(serviceRow([THERE, HERE]))
    client.send(tcpFrame(client, VIP, [5000, 80], ACK))
    lab.run()
    answer(there, there.takeAll()[0], ACK)
    lab.run()
    t.deepEqual(got(client), ['10.0.1.100:80 > 10.0.1.2:5000'])
  }
})

test('a new connection from the same port, a repeated SYN and a UDP sender move at once', t => {
  const { client, here, lab } = afterLoss()
  for (const port of [5000, 5001]) client.send(tcpFrame(client, VIP, [port, 80], SYN))
  client.send(datagram(client, VIP, [5002, 80]))
  lab.run()
  t.deepEqual(got(here).sort(), [5000, 5001, 5002].map(port => `10.0.1.2:${port} > 10.0.1.3:80`))
})
