package import ArgumentParser

/// The commands that work with feature flags, service discovery and the cache.
package enum ServiceCommands {
    package static let flag: any ParsableCommand.Type = FlagCommand.self
    package static let service: any ParsableCommand.Type = ServiceCommand.self
    package static let cache: any ParsableCommand.Type = CacheCommand.self
}
