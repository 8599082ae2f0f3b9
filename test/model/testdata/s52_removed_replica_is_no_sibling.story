# A replica that the manifest omits does not count as a sibling, although a later one remains.
register n2 ; register n3
apply a one_for_one max=0/5s r.1:temporary r.3:transient r.2:temporary{one_for_one,max=1/5s,r.2:permanent} | a/r.1@n2 a/r.3@n3 a/r.2/r.2@n2
running a/r.1
running a/r.3
running a/r.2/r.2
terminate a/r.2
apply a one_for_one max=0/1s r.2:temporary{one_for_one,max=1/5s}
