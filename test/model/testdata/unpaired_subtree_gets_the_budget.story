# An unpaired sub-supervisor starts before the turns of its entry begin.
register n2
apply a one_for_one max=2/1s w2:transient w1:transient*
ended a/r.1 shutdown | a/w2@n2 a/w1@n2
running a/w1
running a/w2
bump
released
most 1 ; apply a one_for_one max=1/1s r.3:temporary{rest_for_one,max=0/1s,w2:permanent@n1} w2:temporary{rest_for_one,max=0/1s,w2:transient}
