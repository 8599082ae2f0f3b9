# A rebalance is planned at the time of the previous entry, when a suspect is still on trial.
register n1 server ; register n2 server
leader n2
apply a simple_one_for_one max=4/5s limit=3 t:permanent
add a
add a
register n3 server crash=a/child_2 | a/child_2@n3
running a/child_2
+31s rebalance 2
