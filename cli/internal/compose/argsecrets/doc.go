// Package argsecrets takes the credentials out of the commands of a Compose service.
//
// Searching a command for a value would not do, because a password such as "redis" also matches other words. Mark
// therefore interpolates a scalar with marks in place of credentials, and Set.Words turns the marks into references.
//
// A variable is a credential if it has a name such as DB_PASSWORD or API_KEY, or a password in its
// URL. In command, entrypoint and healthcheck.test, it becomes an entry of arg_secrets. No shell is
// added, and the environment does not change. As under Docker, the host's process list shows the
// value.
//
//   - The value is inserted verbatim. In a command that is written as one string, Docker would split
//     it at spaces and remove its quotes; apply warns if that makes a difference.
//   - A health check with a credential is ignored, with a warning, unless the service has replicas, is
//     awaited as service_healthy, or also has a credential in its command.
//   - A service of an inactive profile is left out if its command has a credential.
package argsecrets
