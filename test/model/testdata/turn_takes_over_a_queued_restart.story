# A turn takes over the stop of a sub-supervisor that a queued restart has just begun.
register n1 server
apply a one_for_one max=3/1s w2:temporary*{one_for_one,max=4/5s}
bump ; released
apply a one_for_one max=4/5s w2:permanent ; restart a/w2 ; apply a one_for_one max=1/5s
