// The section of the manual that messages about builds refer to.

export const BUILD_GUIDE = 'docs/how-to/docker-api.md#build-an-image'
