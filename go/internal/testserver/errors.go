package testserver

// TransientErrors has the replies of a server that cannot serve for a while, by their names. The empty reply stands for
// a server that hangs up.
var TransientErrors = map[string]string{
	"BUSY":        "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
	"LOADING":     "LOADING Redis is loading the dataset in memory",
	"MASTERDOWN":  "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
	"CLUSTERDOWN": "CLUSTERDOWN The cluster is down",
	"TRYAGAIN":    "TRYAGAIN Multiple keys request during rehashing of slot",
	"OOM":         "OOM command not allowed when used memory > 'maxmemory'.",
	"NOREPLICAS":  "NOREPLICAS Not enough good replicas to write.",
	"MISCONF":     "MISCONF Errors writing to the AOF file: No space left on device",
	"a hang-up":   "",
}
