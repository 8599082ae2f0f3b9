// Package notify posts problems to a webhook, and requests a heartbeat URL while there is no critical
// problem (docs/operating/monitoring.md).
//
// # When messages are sent
//
//   - A problem begins. Sent by: The leader. When: After it has lasted for a minute.
//   - A server has no leader (no_leader). Sent by: That server. When: After a minute.
//   - Either of these ends. Sent by: The leader, or that server. When: After 30 seconds without it, or
//     later.
//   - Heartbeat (GET). Sent by: The leader. When: About every 30 seconds while there is no critical
//     problem.
//
// The servers check every ten seconds, and put all changes of one check into one message.
//
// cluster is the ID that "supnode cluster show" prints. The last line of the text repeats it, with the
// sender's address. status is firing or resolved. node names the affected node, and subject the child,
// volume or route, if any. Problems that have the same kind, supervisor, node and subject are one
// entry, whose others counts the rest. Messages contain only what a viewer can read, so they have no
// secrets and no output of programs.
//
// text is for Slack and Mattermost, and lists up to 8 entries in 2,000 characters. content is the same
// without Slack's escapes. Discord shows it, and the headers X-Template and X-Message tell ntfy to
// show it. A message holds up to 100 entries in 15 KiB, and the rest follow at the next check.
//
// If a post fails, the server tries again at each check.
//
//   - A problem ends while another is in its first minute: The end waits for the other problem, for at
//     most five minutes. Problems of different apps do not wait for each other.
//   - A child has two new problems: Both are posted when the first has lasted for a minute.
//   - A problem returns within 30 minutes of its end: It is posted again, but now ends only after five
//     minutes without it, or with a new problem of the same child.
//   - A node is down, unreachable or off: Its other problems do not end until it answers again or is
//     removed. Those of a drained node end five minutes after it has left.
//   - The leader changes or restarts: The next leader does not repeat the posted problems, and posts
//     their end.
//
// The leader keeps the list of posted problems in the secret notify:posted, which it writes after each
// message and deletes when no problem is left. If it fails between the post and that write, the next
// leader repeats the message.
package notify
