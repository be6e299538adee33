// What must not be in a package.

/** A test, test kit, fake, simulation or test vector, as a word in a path. */
const TEST_SUPPORT = /(?:^|[/._-])(?:tests?|kits?|fakes?|mocks?|fixtures?|simulations?|vectors|tidy)(?=$|[/._-])/i

export function testSupportIn(paths: readonly string[]): string[] {
  return paths.filter(path => TEST_SUPPORT.test(path))
}
