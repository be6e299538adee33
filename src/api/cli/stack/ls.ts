// tapmesh stack ls: Docker's columns.
import type { Command } from 'commander'
import { defineList, type Listing, part } from '../listing.ts'
import { addExample } from '../words.ts'
import { STACK_LABEL } from './file/plan.ts'

type Row = Readonly<{ name: string; services: number }>

const LISTING: Listing<Row> = {
  columns: {
    Name: { heading: 'NAME', of: ({ name }) => name },
    Services: { heading: 'SERVICES', of: ({ services }) => String(services) },
  },
  table: ['Name', 'Services'],
  filters: { name: part(({ name }) => name) },
}

export function define(command: Command): void {
  defineList(command, LISTING, async client => {
    const byStack = Map.groupBy(await client.services(), ({ spec }) => spec.labels[STACK_LABEL])
    return [...byStack].flatMap(([name, services]) => name === undefined ? [] : [{ name, services: services.length }])
      .toSorted((a, b) => a.name < b.name ? -1 : 1)
  })
  addExample(command, 'tapmesh stack ls')
}
