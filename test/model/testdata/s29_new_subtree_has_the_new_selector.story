# A subtree that starts during a rollout inherits the selector of the new manifest.
register n1 server ; register n2 server
apply a one_for_one max=2/5s sel=round_robin w1:transient w2:transient
apply a one_for_one max=1/5s r.3:permanent{rest_for_one,max=3/1s,w2:permanent} w1:temporary*
ended a/w1 shutdown | a/w1@n1
running a/w1
ended a/w2 shutdown | a/w2@n2
ended a/w2 shutdown | a/r.3/w2@n1
running a/r.3/w2
rebalance
