public import MartletFormats
internal import MartletHost

extension SettingReport {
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
            value: value.map { isSecret ? Redaction.placeholder : Redaction.location($0) },
            origin: origin
        )
    }
}
