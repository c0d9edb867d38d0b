public import MartletDiagnosticReports

extension SettingReport {
    private static let placeholder = "[redacted]"
    private static let secretWords = [
        "token", "password", "secret", "header", "credential", "role",
    ]

    /// Describes a setting without what could be a secret.
    ///
    /// That is the whole value if the node does not interpret it (`isOpaque`) or the name suggests a secret,
    /// and otherwise the user, password, query and fragment of a URL.
    public init(redacting name: String, value: String?, origin: String, isOpaque: Bool = false) {
        let words = name.lowercased().split { !$0.isLetter }
        let isSecret =
            isOpaque
            || words.last != "file"
                && words.contains { Self.secretWords.contains(where: $0.hasPrefix) }
        self.init(
            name: name,
            value: value.map { isSecret ? Self.placeholder : Self.withoutURLSecrets($0) },
            origin: origin
        )
    }

    /// A password may contain any delimiter, so this removes too much rather than parse the URL.
    private static func withoutURLSecrets(_ text: String) -> String {
        let scheme = text.firstRange(of: "://").map { text[..<$0.upperBound] }
        var rest = text.dropFirst(scheme?.count ?? 0)
        var suffix = ""
        let at = rest.lastIndex(of: "@")
        if scheme != nil, let query = rest.firstIndex(where: { $0 == "?" || $0 == "#" }) {
            if let at, at > query { return (scheme ?? "") + placeholder }
            (rest, suffix) = (rest[..<query], "?" + placeholder)
        }
        let location = at.map { placeholder + rest[$0...] } ?? String(rest)
        return (scheme ?? "") + location + suffix
    }
}
