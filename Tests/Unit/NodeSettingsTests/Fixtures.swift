import MartletNodeSettings
import Testing

/// Splits `flags` at whitespace.
///
/// Any file that they name has the text `file`.
func settings(
    _ flags: String,
    environment: [String: String] = [:],
    file: String = ""
) throws(CLIError) -> Settings {
    let words = flags.split(whereSeparator: \.isWhitespace).map(String.init)
    return try Settings(flags: words, environment: environment) { _ in file }
}

func node(
    _ flags: String,
    environment: [String: String] = [:],
    file: String = ""
) throws(CLIError) -> NodeConfiguration {
    try settings(flags, environment: environment, file: file).nodeConfiguration()
}

/// Expects the settings to be rejected with an error that contains `fragment`.
func expectError(
    _ fragment: String,
    _ flags: String,
    environment: [String: String] = [:],
    file: String = "",
    sourceLocation: SourceLocation = #_sourceLocation
) {
    let error = #expect(throws: CLIError.self, sourceLocation: sourceLocation) {
        try node(flags, environment: environment, file: file)
    }
    let text = error?.report ?? ""
    #expect(text.contains(fragment), "\(text)", sourceLocation: sourceLocation)
}

extension NodeConfiguration {
    /// For example `kafka/external 0.0.0.0:1 as host:2 tls password`.
    var listenerSummaries: [String] {
        listeners.map { listener in
            var words = ["\(listener.service)/\(listener.name)", "\(listener.address)"]
            if let advertised = listener.advertised { words += ["as", "\(advertised)"] }
            if let tls = listener.tls { words.append("tls:\(tls.certificate)") }
            if let authority = listener.tls?.clientAuthority { words.append("ca:\(authority)") }
            if listener.requiresPassword { words.append("password") }
            return words.joined(separator: " ")
        }
    }
}
