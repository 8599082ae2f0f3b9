# A node leaves while an apply stops children. Its children stop in the apply's order.
register n1
register n2
start a one_for_one max=3/5s w1 w2 w3 | a/w1@n1 a/w2@n1 a/w3@n1
running a/w1
running a/w2
running a/w3
apply a one_for_one max=3/5s w3
leave n1
ended a/w2 shutdown
ended a/w1 shutdown
ended a/w3 shutdown | a/w3@n2
running a/w3
