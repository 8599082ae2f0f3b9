# A replacement that fails while its group stops is reverted, and needs no further stop.
register n1 server ; register n2 server
apply a rest_for_one max=3/1s r.2:permanent w1:permanent r.3:temporary | a/r.2@n1
apply a rest_for_one max=3/1s r.2:permanent w1:temporary* r.3:temporary
running a/r.2 | a/w1@n2
running a/w1 | a/r.3@n1
running a/r.3
ended a/w1 shutdown | a/w1@n1
ended a/r.2 normal
initfailed a/w1
ended a/r.3 shutdown
