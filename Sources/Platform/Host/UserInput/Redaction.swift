/// Removes the secrets that users type into URLs, names and paths, before such text is shown.
public enum Redaction {
    public static let placeholder = "[redacted]"

    /// Returns a URL, address or path without user information, query, connection string or inline key.
    ///
    /// A password may contain any delimiter, so this removes too much rather than parse the URL.
    public static func location(_ text: String) -> String {
        guard !isConnectionString(text), !text.contains("-----BEGIN ") else { return placeholder }
        let scheme = text.firstRange(of: "://").map { text[..<$0.upperBound] }
        var rest = text.dropFirst(scheme?.count ?? 0)
        // A path may contain any character.
        guard !rest.hasPrefix("/") else { return text }
        var suffix = ""
        let at = rest.lastIndex(of: "@").flatMap {
            scheme != nil || rest[..<$0].contains(":") ? $0 : nil
        }
        if scheme != nil, let query = rest.firstIndex(where: { $0 == "?" || $0 == "#" }) {
            if let at, at > query { return (scheme ?? "") + placeholder }
            (rest, suffix) = (rest[..<query], "?" + placeholder)
        }
        return (scheme ?? "") + (at.map { placeholder + rest[$0...] } ?? String(rest)) + suffix
    }

    /// Returns a user's name without what follows a colon, where curl and etcdctl take the password.
    public static func user(_ name: String) -> String {
        name.firstIndex(of: ":").map { name[...$0] + placeholder } ?? name
    }

    /// Returns a sentence with each PEM block removed, and with `location` applied to each URL.
    public static func message(_ text: String) -> String {
        var text = text
        while let start = text.firstRange(of: "-----BEGIN ")?.lowerBound,
            let end = text[start...].firstRange(of: "-----END ")?.upperBound
        {
            text.replaceSubrange(start..<end, with: placeholder + " ")
        }
        return text.split(separator: " ", omittingEmptySubsequences: false).map { word in
            guard word.contains(where: "@=".contains),
                word.contains("://") || isConnectionString(word)
            else { return String(word) }
            let closing = word.reversed().prefix(while: "'\"),:;".contains).count
            return location(String(word.dropLast(closing))) + word.suffix(closing)
        }
        .joined(separator: " ")
    }

    /// Whether the text has the key or signature of an Azure connection string.
    public static func isConnectionString(_ text: some StringProtocol) -> Bool {
        ["AccountKey=", "SharedAccessSignature=", "SharedAccessKey="].contains {
            text.firstRange(of: $0) != nil
        }
    }
}
