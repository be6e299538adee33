// What was dropped lately, with its reason in words. It is there only when there is something to say.
import type { View } from '../model.ts'
import { compareNames } from './format.ts'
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
        : isCommonDrop(drop) ? ` (${words.commonDrop})` : <Remedy text={words.remedy(drop.reason)} />}</li>)}</ul>
  </section>}</div>
}

/** Backticks in the text mark code. */
function Remedy({ text }: { text: string }) {
  return <div class="soft">{text.split('`').map((part, n) => n % 2 === 0 ? part : <code key={n}>{part}</code>)}</div>
}
