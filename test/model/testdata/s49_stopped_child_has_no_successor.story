# Removing a stopped child frees no capacity, so the new child replaces the next removed one.
register n1 ; register n3 ; start a one_for_one max=0/1s w3:permanent@n3 w1:permanent^a | a/w3@n3 a/w1@n1
running a/w3
running a/w1
add a w2:permanent | a/w2@n3
running a/w2
down n1 |  | a/w1!no_available_node
apply a one_for_one max=3/1s auto=any w4:permanent w3:temporary w5:permanent
ended a/w3 shutdown | a/w3@n3
running a/w3
ended a/w2 shutdown | a/w4@n3
