package supervisor

// maxStaying is the length at which NodeInfo.Staying is cut off.
const maxStaying = 100

// DrainFinished reports whether there is no reason to keep waiting for a drain: only children that
// cannot move are left, 100 or more cannot move, or the drain was canceled. The node is empty only
// if ChildCount equals PerNodeCount.
func (n NodeInfo) DrainFinished() bool {
	return !n.Drained || len(n.Staying) >= min(n.ChildCount-n.PerNodeCount, maxStaying)
}

// CountUp returns the number of nodes that accept children.
func CountUp(nodes []NodeInfo) (up int) {
	for _, n := range nodes {
		if n.Status == "up" {
			up++
		}
	}
	return up
}
