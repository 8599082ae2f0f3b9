# A sub-supervisor that gives up stops before its parent ends the apply, which then waits for the group.
register n1 ; register n2 ; start a rest_for_one max=1/1s r.2:permanent{rest_for_one,max=0/1s} r.3:temporary{one_for_one,max=3/5s,r.1:transient@n2}
running a/r.2/r.2 | a/r.3/r.1@n2
running a/r.3/r.1
apply a rest_for_one max=3/5s r.2:permanent{rest_for_one,max=0/1s,r.3:transient*,r.2:temporary*@n3} r.3:temporary{one_for_one,max=3/5s,r.1:transient@n2}
ended a/r.2/r.3 shutdown | a/r.2/r.3@n1
ended a/r.2/r.3 error
