# A removed replica returns to its place although the manifest has taken effect.
register n1 ; register n2
apply a one_for_one max=1/5s r.1:transient w2:temporary r.3:permanent*
apply a one_for_one max=3/5s r.1:transient w2:transient r.2:permanent w1:temporary
ended a/w2 shutdown | a/w2@n1
running a/w2 | a/r.1@n2
running a/r.1 | a/r.3@n1
running a/r.3
ended a/w2 shutdown | a/w2@n2
ended a/r.3 error
running a/w2 | a/r.2@n1
running a/r.2
ended a/r.2 killed
