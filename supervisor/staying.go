package supervisor

// Staying is a child that cannot be moved off a draining node, with the reason.
type Staying struct {
	Supervisor Name    `json:"supervisor"`
	Child      ChildID `json:"child"`
	Reason     string  `json:"reason" output:"none"`
}
