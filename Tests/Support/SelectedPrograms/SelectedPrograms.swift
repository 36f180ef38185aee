// This library has no code. Package.swift makes it depend on the executables that a build needs.
