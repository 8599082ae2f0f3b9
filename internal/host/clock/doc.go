// Package clock is an implementation detail that reads CLOCK_BOOTTIME, which measures leases. It is
// monotonic and advances during suspend. Readings from different hosts cannot be compared.
//
//	c, err := clock.Boot()
//	defer c.Close()
//	fired, stop := c.After(c.Now() + int64(time.Second))
//	defer stop()
//	<-fired
//
// Timers of package time stop during suspend, which would delay fencing. These alarms fire on resume
// if their deadline has passed.
package clock
