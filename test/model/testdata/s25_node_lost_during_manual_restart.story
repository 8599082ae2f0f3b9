# A node's loss completes the stop of a manual restart. No restart is counted and no node is
# excluded.
register n1
start a one_for_one max=0/5s w1:permanent | a/w1@n1
running a/w1
restart a/w1
ended a/w1 node_down | a/w1@n1
running a/w1
