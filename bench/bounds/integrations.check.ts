// How soon HashiCorp's memberlist notices that our node has failed or left, with default timers on both sides.
import t from 'tap'
import { GossipNet } from '../../native-tests/harness/gossip/net.ts'
import {
  buildMemberlistPeer, GO_NEEDS, goMember, GossipProcess, ourMember,
} from '../../native-tests/harness/gossip/process.ts'
import { lacking } from '../../native-tests/harness/needs.ts'
import { checkBound, durationMs } from './bound.ts'

const KEY = '00112233445566778899aabbccddeeff'
const DEATH = { unit: 'ms', max: 30_000 }

t.test('failures and leaves among memberlist peers', { skip: lacking(GO_NEEDS) }, async t => {
  const program = await buildMemberlistPeer()
  const net = new GossipNet(3)
  const members: GossipProcess[] = []
  t.teardown(async () => {
    await Promise.all(members.map(member => member.kill()))
    await net.down()
  })
  await net.up()
  const start = async (name: string, host: number): Promise<GossipProcess> => {
    const options = { name, host: net.address(host), keys: KEY }
    const member = new GossipProcess(name,
      net.words(host, name === 'ours' ? ourMember(options) : goMember(program, options)))
    members.push(member)
    await member.ready()
    if (host !== 1) await member.ask({ do: 'join', seeds: [`${net.address(1)}:7946`] })
    return member
  }
  const [go1, go2] = [await start('go1', 1), await start('go2', 2)]
  const bothSee = (state: 'alive' | 'gone') => Promise.all([go1, go2].map(go => go.sees('ours', state)))

  const first = await start('ours', 0)
  await bothSee('alive')
  await first.kill()
  checkBound(t, 'memberlist declares our killed node dead', await durationMs(() => bothSee('gone')), DEATH)

  const second = await start('ours', 0)
  await bothSee('alive')
  await second.ask({ do: 'leave' })
  checkBound(t, 'memberlist sees our node leave', await durationMs(() => bothSee('gone')), { unit: 'ms', max: 2500 })
  await second.kill()

  const third = await start('ours', 0)
  await third.sees('go2', 'alive')
  await go2.kill()
  checkBound(t, 'our node declares a killed memberlist dead', await durationMs(() => third.sees('go2', 'dead')), DEATH)
})
