# A child that the cancelled apply was to remove still takes part in the group restart.
register n1 ; register n2 ; start b one_for_all max=3/1s r.3:transient w2:permanent w1:permanent | b/r.3@n1
running b/r.3 | b/w2@n1
running b/w2 | b/w1@n2
running b/w1
apply b one_for_all max=3/5s w2:permanent
ended b/w2 shutdown
cancel b
ended b/r.3 node_down
