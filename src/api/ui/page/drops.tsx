// Recent drops, each with an explanation of its reason. It is hidden if there are none.
import type { View } from '../model.ts'
import { compareNames } from './format.ts'
import { Prose } from './marks.tsx'
import { hrefOf } from './route.ts'
import { isAlarmingDrop, isCommonDrop, isDenial, type Words } from './words.ts'

export function Drops({ drops, words }: { drops: View['drops']; words: Words }) {
  const all = [...drops.values()].sort((a, b) =>
    Number(isAlarmingDrop(b)) - Number(isAlarmingDrop(a)) || compareNames(a.node, b.node))
  return <div aria-live="polite">{all.length > 0 && <section class={`drops ${all.some(isAlarmingDrop) ? '' : 'few'}`} aria-labelledby="drops">
    <h2 id="drops">{words.dropsTitle}</h2>
    <ul>{all.map(drop => <li key={`${drop.node} ${drop.reason}`} class={isAlarmingDrop(drop) ? 'bad' : 'soft'}>
      <b>{drop.node}</b> {words.drop(drop.frames, drop.reason)}
      {isDenial(drop) ? <> · <a href={hrefOf('policies')}>{words.denialsTitle}</a></>
        : isCommonDrop(drop) ? ` (${words.commonDrop})` :
          <div class="soft"><Prose text={words.remedy(drop.reason)} /></div>}</li>)}</ul>
  </section>}</div>
}
