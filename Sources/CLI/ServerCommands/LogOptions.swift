import ArgumentParser

/// The logging options of `demo`.
///
/// The log goes to standard error.
struct LogOptions: ParsableArguments {
    @Option(help: "The log level: debug, info, warn or error. (default: error)")
    var logLevel: String?

    @Option(help: "The log format: text (key=value) or json. (default: text)")
    var logFormat: String?
}
