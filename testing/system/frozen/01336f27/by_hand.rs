// The release 01336f27 has no new generic function whose future must be `Send`.
