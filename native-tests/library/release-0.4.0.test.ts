// A program that was written for release 0.4.0 runs unchanged on this tree, beside a host with that release.
import { ROOT, useLab } from '../harness/lab.ts'
import { LEVEL_8_RELEASE, useReleaseSource } from '../harness/release.ts'
import { checkBesideRelease } from '../package/release-program.ts'
import { useDirectory, UserProject } from '../package/user-project.ts'

const directory = useDirectory()
const lab = useLab({ nodes: 2, daemons: false, needs: { tools: ['curl'], commit: LEVEL_8_RELEASE } })
const old = UserProject.linkedTo(directory, useReleaseSource(lab.lacks === false, 1, LEVEL_8_RELEASE))
const own = UserProject.linkedTo(directory, ROOT)

lab.test('it joins a host with 0.4.0', t => checkBesideRelease(t, lab, old, own, 'node1'))
lab.test('a host with 0.4.0 joins it', t => checkBesideRelease(t, lab, old, own, 'node2'))
