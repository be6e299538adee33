// Entry of bench/report: regenerates the result pages without measuring.
import { writePages } from './pages.ts'

writePages()
