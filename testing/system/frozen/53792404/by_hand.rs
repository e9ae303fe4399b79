// The release 53792404 has no new generic function whose future must be `Send`, and no new trait.
