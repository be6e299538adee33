import test from 'ava'
import { payloadOf, station, udpFrame } from './frames.test-kit.ts'
import { Lab } from './lab.test-kit.ts'
import { ROUTER_MAC } from './router.ts'

const PAYLOAD = payloadOf(20)
const viaRouter = ({ address }: { address: string }) => ({ address, mac: ROUTER_MAC })

function makeMesh() {
  const lab = new Lab({ hosts: 2, strict: true })
  const host = lab.host(0)
  const [pod, near] = [host.addEndpoint('10.0.1.2'), host.addEndpoint('10.0.1.3')]
  const far = lab.host(1).addEndpoint('10.0.1.4')
  lab.share()
  return { lab, host, pod, near, far }
}

test('a frame for the router gets the MAC of its destination, on this host and on another', t => {
  const { lab, pod, near, far } = makeMesh()
  for (const to of [near, far, far, near]) {
    pod.send(udpFrame(pod, viaRouter(to), PAYLOAD))
    lab.run()
    t.deepEqual(to.takeAll(), [udpFrame(pod, to, PAYLOAD)])
  }
})

test('the router drops spoofed sources, unknown destinations and frames for the sender', t => {
  const { lab, host, pod, near, far } = makeMesh()
  pod.send(udpFrame({ mac: pod.mac, address: near.address }, viaRouter(far), PAYLOAD),
    udpFrame(pod, viaRouter(station('10.0.1.99')), PAYLOAD), udpFrame(pod, viaRouter(pod), PAYLOAD))
  lab.run()
  t.deepEqual(host.drops(), { spoofed_address: 1, unknown_address: 1, to_itself: 1 })
  t.deepEqual([pod, near, far].flatMap(one => one.takeAll()), [])
})
