// The release 4e649d77 has no new generic function whose future must be `Send`.
