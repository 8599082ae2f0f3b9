# A replica that is a supervisor has no node. Replacing it by an unplaceable worker fails the apply.
register n1 ; start a one_for_one r.1{one_for_one}
apply a one_for_one r.1@n2
