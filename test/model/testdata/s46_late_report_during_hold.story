# A late crash report makes a suspect of a child whose stop the hold defers.
register n1 server
apply b rest_for_one max=3/5s r.1:permanent
stop a | b/r.1@n1
running b/r.1
restart b/r.1
bump
register n3 server crash=b/r.1
released
register n2 server | b/r.1@n2
