// This target has no code. It carries linker settings and exact versions: see Package.swift.
