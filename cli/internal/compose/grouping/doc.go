// Package grouping decides which of the Compose files on a command line belong to one project.
//
// "supnode apply shop/compose.yaml blog/compose.yaml" applies two projects. A file begins another
// project if it lies in another directory than the earlier ones, gives each of its services an image
// or a build, and meets one of these conditions:
//
//   - It sets name, or has the same file name as the first file of an earlier project.
//   - Its directory has a compose.yaml or docker-compose.yaml (or .yml), or a .env that sets
//     COMPOSE_PROJECT_NAME.
//   - The cluster has a project with the name of its directory. Only apply can check this.
package grouping
