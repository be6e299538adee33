import test from 'ava'
import { hasSameTasks } from './effect.ts'

const DIGEST = `@sha256:${'a'.repeat(64)}`
const templateOf = (image: string) => ({ image, imageName: 'web:1', constraints: [], networks: [] })

test('another spelling of the image replaces no task, but another registry or a digest does', t => {
  for (
    const [a, b, isSame] of [
      ['web:1', 'docker.io/library/web:1', true],
      [`web${DIGEST}`, `docker.io/library/web${DIGEST}`, true],
      [`team/web${DIGEST}`, `index.docker.io/team/web${DIGEST}`, true],
      ['web:1', 'registry.test/web:1', false],
      ['web:1', 'localhost/web:1', false],
      ['web:1', `docker.io/library/web${DIGEST}`, false],
    ]
  ) t.is(hasSameTasks(templateOf(a), templateOf(b)), isSame, `${a} and ${b}`)
})
