# A supervisor that gives up during an apply does not restart a removed subtree.
register n1 ; register n2 ; start b one_for_one max=0/1s w2:permanent{one_for_all,max=0/1s} r.1:transient*{rest_for_one,max=3/1s} r.3:temporary* | b/r.3@n2
running b/r.3
apply b one_for_one max=4/1s w2:transient*
ended b/w2/w1 shutdown | b/w2@n1
running b/w2
ended b/w2 error
