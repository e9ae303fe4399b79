package primary

// What a client asks a primary about itself, and what comes back.

import "example.com/tenure/internal/clock"

// Scope is what a look asks for.
type Scope int

const (
	// NoLook asks for nothing.
	NoLook Scope = iota
	// All is the usual sections of INFO. They are not named, since Redis 6 accepts only one name.
	All
	// Replication shows only the replicas, and costs the server a tenth as much.
	Replication
	// Server shows only the run ID and the uptime.
	Server
	// Acknowledgements is WAIT 0, for a user who may not run INFO. It counts the replicas that have the earlier writes
	// of its connection.
	Acknowledgements
)

// DueLook is a look that must go ahead of the next request.
type DueLook struct {
	Scope Scope
	// HasStatistics says that INFO commandstats goes just before it.
	HasStatistics bool
}

// Look is a look that was answered.
type Look struct {
	Scope Scope
	Sent  clock.Instant
	// Reply is nil if the server has refused the command.
	Reply any
	// IsDenied says that the user lacks the permission. HasFailed is set for a transient error, which says nothing about
	// the server.
	IsDenied, HasFailed bool
	// Statistics is the reply to INFO commandstats, or nil unless that was sent and has succeeded.
	Statistics any
}
