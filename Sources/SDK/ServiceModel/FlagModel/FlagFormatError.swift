/// Why a flag definition or a context was rejected, and where the fault is.
public struct FlagFormatError: Error, Sendable, Equatable, CustomStringConvertible {
    /// A path such as `flags.new-cart.targeting.if[1]`, or the line and column of a syntax error.
    ///
    /// It is empty if the fault concerns the whole document.
    public let location: String

    /// What is wrong there.
    public let message: String

    package init(at location: String, _ message: String) {
        self.location = location
        self.message = message
    }

    /// The location and the message.
    public var description: String { location.isEmpty ? message : "\(location): \(message)" }
}

extension String {
    /// The text in quotes for a message, shortened if it is long.
    package var quoted: String {
        let shown = String(String.UnicodeScalarView(unicodeScalars.prefix(64)))
        return "'\(shown)\(shown.utf8.count < utf8.count ? "..." : "")'"
    }
}
