// Which images a shared registry login applies to.
import test from 'ava'
import { isInScope, loginScopeOf, loginSecretName, SCOPE_LABEL } from './registry-logins.ts'
import { scopeOf } from '../services/spec/image-names.ts'

const rows: [image: string, scope: string, isIn: boolean][] = [
  ['a.example/app:1', 'a.example', true],
  ['a.example:5000/app:1', 'a.example', false],
  ['a.example.org/app:1', 'a.example', false],
  ['b.example/a.example/app:1', 'a.example', false],
  ['a.example/team/app:1', 'a.example/team', true],
  ['a.example/team/app@sha256:00', 'a.example/team/app', true],
  ['a.example/teams/app:1', 'a.example/team', false],
  ['team/app:1', 'a.example', false],
  ['team/app:1', 'docker.io', true],
  ['redis:7', 'docker.io/library/redis', true],
  ['docker.io/redis:7', 'docker.io/library', true],
  ['team/redis:7', 'docker.io/library', false],
]
for (const [image, scope, isIn] of rows) {
  test(`${image} is ${isIn ? '' : 'not '}in ${scope}`, t => t.is(isInScope(image, scope), isIn))
}

test('a URL is its registry', t => {
  t.deepEqual(['https://a.example:5000/v1/', 'a.example/', 'a.example/team'].map(scopeOf),
    ['a.example:5000', 'a.example', 'a.example/team'])
})

test('the label alone does not make a secret a login', t => {
  const labels = { [SCOPE_LABEL]: 'a.example' }
  t.is(loginScopeOf({ name: loginSecretName('a.example'), labels }), 'a.example')
  t.is(loginScopeOf({ name: 'key', labels }), null)
})
