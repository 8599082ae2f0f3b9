package supervisor

// InWindow returns the ascending timestamps that fall in the window ending at now (S15). As in OTP,
// a restart exactly Within ago still counts.
func (in Intensity) InWindow(stamps []int64, now int64) []int64 {
	for len(stamps) > 0 && now-stamps[0] > int64(in.Within) {
		stamps = stamps[1:]
	}
	return stamps
}

// Waits reports whether exceeding the limit delays the restart instead of stopping the supervisor.
func (in Intensity) Waits() bool { return in.Exceeded == ExceededWait }

// Delay schedules a restart for the earliest time the full window allows. It returns the timestamps
// to retain and that time.
func (in Intensity) Delay(stamps []int64, now int64) (kept []int64, at int64) {
	kept = in.InWindow(stamps, now)
	kept = kept[len(kept)-in.MaxRestarts:]
	at = kept[0] + int64(in.Within) + 1
	return append(kept[1:len(kept):len(kept)], at), at
}

// Count records a restart at now if the limit allows it (S15). It returns the timestamps to retain
// and whether the restart is allowed. It does not modify stamps.
func (in Intensity) Count(stamps []int64, now int64) (kept []int64, ok bool) {
	kept = in.InWindow(stamps, now)
	if len(kept) >= in.MaxRestarts {
		return kept, false
	}
	return append(kept[:len(kept):len(kept)], now), true
}
