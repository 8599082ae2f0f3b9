# The replica that remains counts as a sibling although the manifest lacks an earlier one.
register n1 ; register n2 ; register n3 ; start a one_for_one max=1/1s r.1:permanent r.2:permanent | a/r.1@n2 a/r.2@n1
running a/r.1 ; running a/r.2
ended a/r.2 shutdown | a/r.2@n3
apply a one_for_one max=1/1s r.2:permanent
running a/r.2
