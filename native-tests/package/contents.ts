// What must not be in a package.

/** A test, test kit, fake, simulation or test vector, as a word in a path. */
const TEST_SUPPORT = /(?:^|[/._-])(?:tests?|kits?|fakes?|mocks?|fixtures?|simulations?|vectors|tidy)(?=$|[/._-])/i
/** The in-memory daemon that tests of the API use. */
const FAKE_DAEMON = '/api/server/memory/'

export function testSupportIn(paths: readonly string[]): string[] {
  return paths.filter(path => TEST_SUPPORT.test(path) || path.includes(FAKE_DAEMON))
}
