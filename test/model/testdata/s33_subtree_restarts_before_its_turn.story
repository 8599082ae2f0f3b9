# A subtree whose restart ends with the hold starts again, and only then gets its turn.
register n1 ; register n3
apply a one_for_one max=4/5s w1:transient r.3:temporary* ; apply a one_for_one max=0/5s w1:permanent{one_for_one,max=2/5s,r.3:permanent} | a/w1@n3 a/r.3@n3
running a/r.3
ended a/w1 shutdown | a/w1/r.3@n1
running a/w1/r.3
restart a/w1
move a/w1/r.3
bump
apply a one_for_one max=4/1s
released
