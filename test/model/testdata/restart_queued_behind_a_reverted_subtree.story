# A parent runs its queue before a reverted empty sub-supervisor completes its start.
register n2 server
apply b one_for_one max=1/1s r.2:transient{one_for_one,max=1/5s} ; apply b one_for_one max=2/5s r.2:permanent*{rest_for_one,max=1/5s,r.1:temporary} ; restart b/r.2 | b/r.2/r.1@n2
initfailed b/r.2/r.1
