// Package throttle slows background work down while it could cost the node its lease (F3). Transfers,
// snapshots, digests and periodic scans all follow its one rule: while the node is busy, the work gets
// a tenth of the time.
//
// Rule F3: Bulk work slows down while a node's renewals are late, which means that less than TTL − H −
// TTL/12 of its lease remains. If more than 256 orders are outstanding in the cluster, the leader
// holds back the first starts of children on a node that is late, or was late under such a load within
// 5 TTL. Further first starts on that node queue behind them. Each timely renewal releases a batch,
// which grows by the node's share of 512, but at least 16, while starts remain, and a late renewal
// resets it. A node that stays late gets one batch per TTL, which doubles from 2 to 256, so every
// start ends. Stops, restarts, failovers and replacements are never held, and neither are the starts
// on other nodes. An overloaded leader makes every node late.
//
// All background work follows one rule. A node is busy while it is late, and for one TTL after its
// leader has changed. The work on a busy node gets a tenth of the time, in slices of at most 100 ms.
// This applies to both ends of transfers of bundles and volumes, including backups and restores, and
// to snapshots, digests of the state, computing the view, sampling the usage of commands and the
// leader's scans of a draining node.
package throttle
