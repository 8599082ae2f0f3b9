// Package secret encrypts the values of secrets and masks them in output (docs/guides/secrets.md).
//
// # Masking
//
// Where supnode quotes a program, it replaces the credentials of that run with [redacted]. That covers
// a child's last output, the lines that a failed deploy prints, the output of probes and backup
// commands, the sd_notify status, and an actor's errors and panics.
//
// Each secret is masked as a whole. supnode also searches secrets and all of a command's variables,
// whether they come from env, env_file, env_secret or Compose, for these credentials:
//
//   - A value of six or more bytes whose name has PASS, SECRET, TOKEN or KEY, or ends in a word such
//     as AUTH or SALT. A password needs only four. STRIPE_KEY=xxx, DB_PW=xxx.
//   - The password in a URL or DSN: postgres://shop:xxx@db/shop, shop:xxx@tcp(db)/shop.
//   - A parameter, option or field with such a name: Server=db;Password=xxx, ?api_key=xxx,
//     "--requirepass xxx", {"token": "xxx"}.
//   - A key in place of a URL's user, or a part of its path that looks random:
//     https://xxx@sentry.example.com/42.
//   - The path of a URL that contains hook, or whose variable has HOOK, SECRET, PING or HEARTBEAT in
//     its name: https://hooks.example.com/xxx.
//
// They are also masked when they are percent-encoded, decoded or escaped for JSON. Host names and
// ordinary values stay readable, unless a password equals them: the password shop hides those letters
// everywhere, even in shopping. Settings such as TOKEN_URL or KEY_PREFIX are masked only in an
// env_secret, which is where Compose's variables are. If the password in a URL or DSN contains one of
// :/?#@, its parts of four or more bytes are masked too, because a parser may quote one as an invalid
// host or port.
//
// No mask can find these:
//
//   - A value that the program has shortened, split or encoded in another way, such as Base64.
//   - A credential that the program reads by itself from a file or a service, or that is written into
//     its image or its args.
//   - A bare password in a variable with an ordinary name, such as LOGIN. Rename the variable, or
//     deliver it with secrets. If a Compose file has "LOGIN: ${DB_PASSWORD}", only apply can mask the
//     password, because no other command reads .env.
package secret
