package scopes

import sup "github.com/supnode/supnode/supervisor"

// fieldRules has the rule of every field that a spec can reach, as TYPE.FIELD. A rule is called only for a field that
// is set. The fields of nested structs need rules of their own.
var fieldRules = map[string]rule{
	"Spec.Name": allowed, "Spec.Strategy": allowed, "Spec.Selector": allowed, "Spec.Intensity": allowed,
	"Spec.StopOrder": allowed, "Spec.AutoShutdown": allowed, "Spec.Children": allowed, "Spec.ChildTemplate": allowed,
	"Spec.MaxChildren": allowed, "Spec.Spread": allowed, "Spec.Compose": allowed, "Spec.Backups": allowed,
	"Spec.Origin": allowed, "Spec.ImageOverrides": allowed, "Spec.LacksSelector": allowed, "Spec.EmptySets": allowed,

	"ChildSpec.Behavior":    behavior,
	"ChildSpec.Args":        allowed, // the walker parses the command, and further arguments are only words
	"ChildSpec.FlatCommand": hostAccess,
	"ChildSpec.SharedPaths": hostAccess,
	"ChildSpec.Names":       globalNames,
	"ChildSpec.Secrets":     readsSecrets,
	"ChildSpec.Port":        fixedPort,

	"ChildSpec.ID": allowed, "ChildSpec.Restart": allowed, "ChildSpec.Selector": allowed,
	"ChildSpec.ShutdownTimeout": allowed, "ChildSpec.InitTimeout": allowed, "ChildSpec.Significant": allowed,
	"ChildSpec.Backoff": allowed, "ChildSpec.MaxRetries": allowed, "ChildSpec.Require": allowed,
	"ChildSpec.MaxPerNode": allowed, "ChildSpec.Scratch": allowed, "ChildSpec.OnDisconnect": allowed,
	"ChildSpec.ReplaceAfter": allowed, "ChildSpec.After": allowed, "ChildSpec.Update": allowed,
	"ChildSpec.Publish": allowed, "ChildSpec.Labels": allowed, "ChildSpec.Aliases": allowed, "ChildSpec.Route": allowed,
	"ChildSpec.Schedule": allowed, "ChildSpec.Reserve": allowed, "ChildSpec.Count": allowed, "ChildSpec.PerNode": allowed,
	"ChildSpec.OneOff": allowed, "ChildSpec.Supervisor": allowed, "ChildSpec.ReplicaOf": allowed,
	"ChildSpec.Explicit": allowed, "ChildSpec.ExplicitRouted": allowed, "ChildSpec.Implied": allowed,

	"ExecArgs.User":       allowed, // see walker.command, which also judges a user or a network that is not set
	"ExecArgs.Network":    allowed, // likewise
	"ExecArgs.Group":      inContainers,
	"ExecArgs.AccountOf":  ownAccount,
	"ExecArgs.EnvFile":    hostAccess,
	"ExecArgs.Volumes":    mounts,
	"ExecArgs.EnvSecret":  readsSecrets,
	"ExecArgs.ArgSecrets": readsSecrets,
	"ExecArgs.PullSecret": pullSecret,

	"ExecArgs.Command": allowed, "ExecArgs.Args": allowed, "ExecArgs.Env": allowed, "ExecArgs.Dir": allowed,
	"ExecArgs.StopSignal": allowed, "ExecArgs.Liveness": allowed, "ExecArgs.Limits": allowed, "ExecArgs.Ready": allowed,
	"ExecArgs.Umask": allowed, "ExecArgs.StdinOpen": allowed, "ExecArgs.StopSignalTo": allowed,
	"ExecArgs.NormalExit": allowed, "ExecArgs.Watchdog": allowed, "ExecArgs.Bundle": allowed, "ExecArgs.Writable": allowed,
	"ExecArgs.Files": allowed, "ExecArgs.Image": allowed, "ExecArgs.ContainerPort": allowed, "ExecArgs.Init": allowed,
	"ExecArgs.ShmSize": allowed, "ExecArgs.Hostname": allowed, "ExecArgs.TTY": allowed, "ExecArgs.Tmpfs": allowed,
	"ExecArgs.ReadOnly": allowed, "ExecArgs.NoNewPrivileges": allowed, "ExecArgs.Attach": allowed,
	"ExecArgs.Terminal": allowed, "ExecArgs.Replaces": allowed, "ExecArgs.MountsOnly": allowed, "ExecArgs.Log": allowed,
	"ExecArgs.Networks": allowed, "ExecArgs.DNS": allowed,

	"File.Secret": readsSecrets,
	"File.From":   allowed, "File.Content": allowed, "File.Expand": allowed, "File.Mode": allowed,

	"Route.Hosts":        routeHosts,
	"Route.RedirectFrom": routeHosts,
	"Route.TLS":          usesSecret(sup.TLSACME, sup.TLSOff),
	"Route.Password":     usesSecret(sup.PasswordOff),

	"Route.Path": allowed, "Route.Port": allowed, "Route.Nodes": allowed, "Route.ResponseTimeout": allowed,
	"Route.Sticky": allowed, "Route.Allow": allowed, "Route.Compress": allowed, "Route.Headers": allowed,

	"PublishedPort.Listen": publishedPort,
	"PublishedPort.Port":   allowed, "PublishedPort.Nodes": allowed, "PublishedPort.ProxyProtocol": allowed,

	"EmptySet.Subtree": subtree,
	"EmptySet.Spec":    allowed, "EmptySet.Index": allowed,

	// Probes and backup commands run in the child's own context.
	"Ready.Notify": allowed, "Ready.After": allowed, "Ready.Command": allowed, "Ready.TCP": allowed, "Ready.HTTP": allowed,
	"Ready.Interval": allowed, "Ready.Timeout": allowed, "Ready.Exit": allowed, "Ready.Recheck": allowed,
	"Ready.Failures": allowed, "Ready.Healthcheck": allowed, "Ready.Headers": allowed,
	"Liveness.Command": allowed, "Liveness.TCP": allowed, "Liveness.HTTP": allowed, "Liveness.Interval": allowed,
	"Liveness.Timeout": allowed, "Liveness.Failures": allowed, "Liveness.InitialDelay": allowed,
	"Liveness.Healthcheck": allowed, "Liveness.Headers": allowed,
	"BackupPolicy.Method": allowed, "BackupPolicy.Every": allowed, "BackupPolicy.Keep": allowed,
	"BackupPolicy.MaxPause": allowed, "BackupPolicy.Command": allowed, "BackupPolicy.Child": allowed,
	"BackupPolicy.Path": allowed,

	"Limits.Memory": allowed, "Limits.CPUs": allowed, "Limits.PIDs": allowed, "Limits.OpenFiles": allowed,
	"Reserve.Memory": allowed, "Implied.Node": allowed, "Implied.ShutdownTimeout": allowed, "Implied.InitTimeout": allowed,
	"Implied.Spread": allowed,
	"Selector.Kind":  allowed, "Selector.Node": allowed, "Selector.Fallback": allowed, "Selector.Custom": allowed,
	"Intensity.MaxRestarts": allowed, "Intensity.Within": allowed, "Intensity.Exceeded": allowed, "Intensity.Explicit": allowed,
	"Backoff.Initial": allowed, "Backoff.Max": allowed, "Backoff.Factor": allowed, "Backoff.Jitter": allowed,
	"Backoff.ResetAfter": allowed,
	"Update.MaxParallel": allowed, "Update.MinHealthyTime": allowed, "Update.Monitor": allowed,
	"Schedule.Cron": allowed, "Schedule.Every": allowed, "Schedule.At": allowed, "Schedule.TimeZone": allowed,
	"Schedule.Missed": allowed, "Schedule.Overlap": allowed, "Schedule.Timeout": allowed, "Schedule.Retries": allowed,
	"Schedule.Jitter": allowed, "Schedule.StartDeadline": allowed,
	"ImageOverride.Written": allowed, "ImageOverride.Image": allowed,
	"Origin.Repository": allowed, "Origin.Directory": allowed, "Origin.NamedAfterDirectory": allowed,
	"Origin.Files": allowed, "Origin.Remotes": allowed, "Origin.Remote": allowed, "Origin.Tracked": allowed,
	"Origin.Confirmed": allowed, "Origin.Explicit": allowed,
}

// commandRules has the rule of every command that a client can submit, by its field in fsm.Command.
var commandRules = map[string]commandRule{
	"StartSupervisor": changesApp, "StopSupervisor": changesApp, "ResumeSupervisor": changesApp,
	"PurgeSupervisor": changesApp, "ApplyManifest": changesApp, "Rollback": changesApp, "RollingRestart": changesApp,
	"CancelRollout": changesApp, "StartChild": changesApp, "TerminateChild": changesApp, "RestartChild": changesApp,
	"StopChild": changesApp, "Activate": changesApp, "ControlSchedule": changesApp, "SetMaintenance": changesApp,

	"PutSecret": changesSecret, "RevertSecret": changesSecret, "DeleteSecret": changesSecret,
	"BindVolume": changesVolume,
	"Deliver":    claimsDelivery,

	"Passivate": refused, "SetName": refused, "RekeySecret": refused, "Drain": refused, "Rebalance": refused,
	"ForgetNode": refused, "ReleaseNode": refused, "ShutdownCluster": refused, "ChangeTokens": refused,
	"Upgrade": refused, "Set": refused,
}
