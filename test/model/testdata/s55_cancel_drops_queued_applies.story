# A cancel fails the queued applies of its manifest, and applying the last revision fails all of them.
register n1 ; start a one_for_one ; start b one_for_one
apply a one_for_one w1 | a/w1@n1
apply a one_for_one w1
apply a one_for_one w2
cancel a
apply b one_for_one w1 | b/w1@n1
apply b one_for_one w2
apply b one_for_one
