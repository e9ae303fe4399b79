// The release 275c49c6 has no new generic function whose future must be `Send`.
