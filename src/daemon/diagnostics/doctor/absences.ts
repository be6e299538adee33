// The entries of base/requirements.ts that this host lacks.
import { type Absence, absenceOfModule, absenceOfProgram, type ModuleId, type ProgramNeed,
  PROGRAMS } from '../../../base/requirements.ts'
import { hasLibpcap } from '../../../kernel/libpcap.ts'
import { hasHostProgram } from '../../runtime/tasks/host-programs.ts'

/** Of the programs of one entry, only the first that is missing. */
export function absences(missingModules: ReadonlySet<ModuleId>): Absence[] {
  const isThere = (program: string): boolean => program === 'libpcap' ? hasLibpcap() : hasHostProgram(program)
  const programs = Object.values<ProgramNeed>(PROGRAMS).flatMap(need => need.programs.find(one => !isThere(one)) ?? [])
  return [...programs.map(program => absenceOfProgram(program)!), ...[...missingModules].map(absenceOfModule)]
}
