package stored

// RefusedCommit begins the cause of an actor.MessageError whose commit the cluster has refused. Only the text of that
// cause crosses nodes.
const RefusedCommit = "the cluster has refused the commit"
