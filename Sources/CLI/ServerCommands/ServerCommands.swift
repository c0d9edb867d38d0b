package import ArgumentParser

/// The commands that run a node or check its settings.
package enum ServerCommands {
    package static let start: any ParsableCommand.Type = Start.self
    package static let config: any ParsableCommand.Type = Config.self
    package static let recover: any ParsableCommand.Type = Recover.self
    package static let demo: any ParsableCommand.Type = Demo.self

    /// Rewrites a command line as `SettingsArguments.forward` does.
    package static func forwardingSettings(in words: [String]) -> [String] {
        SettingsArguments.forward(words)
    }
}
