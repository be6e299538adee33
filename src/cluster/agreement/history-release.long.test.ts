import test from 'ava'
import { checkHistories } from './history.test-kit.ts'

for (let first = 1; first <= 5000; first += 500) {
  test.serial(`500 histories are linearizable, from seed ${first}`, t => checkHistories(t, first, 500))
}
