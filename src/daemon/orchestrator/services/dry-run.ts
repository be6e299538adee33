// Plans several services as if they were written in order, and writes nothing.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { TapmeshError } from '../../../base/errors.ts'
import { checkImageName, withTag } from '../../../cluster/services/spec/image-names.ts'
import { isJob } from '../../../cluster/services/jobs.ts'
import { serviceIdOf, type ServiceSpec } from '../../../cluster/services/rows.ts'
import { PlannedServices } from '../../../cluster/services/service-index.ts'
import { hasSameEffect } from '../../../cluster/services/spec/effect.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import { checkedOrigins } from './origins.ts'
import { type PlanFacts, planService } from './plan.ts'
import type { AcceptedService, ServiceProblem, ServicesCheck } from './views.ts'

/** The image is not pulled, but its digest takes space in the row. */
const ANY_DIGEST = `@sha256:${'0'.repeat(64)}`

/**
 * @param checkOnNodes throws for what depends on the state of the nodes, and returns warnings
 * @param accept       gets each service that has no problem
 */
export async function dryRun(check: ServicesCheck, present: PlanFacts,
  checkOnNodes: (spec: ServiceSpec, before: ServiceSpec | undefined) => Promise<string[]>,
  accept: (service: AcceptedService) => void): Promise<ServiceProblem[]> {
  const facts = withCreated(present, check)
  const services = new PlannedServices(present.services)
  for (const name of check.remove) services.put(serviceIdOf(name), undefined)
  const problems: ServiceProblem[] = []
  for (const input of check.services) {
    // A large stack takes seconds, in which gossip and other clients must be served.
    await nextTurn()
    const { name, image } = input
    const before = services.named(name).find(({ spec }) => spec.name === name)?.spec
    try {
      if (image !== undefined) checkImageName(image)
      const pinned = image === undefined ? undefined
        : { name: withTag(image), reference: image.includes('@') ? image : image + ANY_DIGEST }
      const now = { ...facts, services }
      const ignored: string[] = []
      const spec = planService(name, { ...input, image: pinned }, { ...now, warn: text => ignored.push(text) }, before)
      const recorded = pinned && pinned.name === before?.task.imageName && !image!.includes('@')
        ? { ...pinned, reference: before.task.image! } : pinned
      const isChanged = before === undefined || isJob({ spec })
        || !hasSameEffect(planService(name, { ...input, image: recorded }, now, before), before)
      checkedOrigins(spec, input.origins, now)
      services.put(serviceIdOf(name), spec)
      accept({ service: name, isChanged, warnings: [...ignored, ...await checkOnNodes(spec, before)] })
    } catch (error) {
      if (!(error instanceof TapmeshError)) throw error
      problems.push({ service: name, message: error.message })
    }
  }
  return problems
}

function withCreated(facts: PlanFacts, { configs, networks, secrets }: ServicesCheck): PlanFacts {
  const added = <T extends { name: string }>(present: readonly T[], more: readonly T[]): T[] =>
    [...present, ...more.filter(({ name }) => !present.some(one => one.name === name))]
  const named = (names: readonly string[]) => names.map(name => ({ id: name, name }))
  return {
    ...facts,
    networks: added(facts.networks, networks.map(network => ({ ...network, id: networkIdOf(network.name) }))),
    contents: {
      secret: added(facts.contents.secret, named(secrets)), config: added(facts.contents.config, named(configs)),
    },
  }
}
