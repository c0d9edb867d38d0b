/// Reads a credential that is one word, such as a bearer token; errors never quote it.
public enum TokenFile {
    /// `noun` names the credential with its article, such as "a Vault token".
    public static func read(
        _ path: String,
        holding noun: String,
        fix: String
    ) throws(CLIError) -> String {
        try parse(try TextFile.readSecret(path), from: path, holding: noun, fix: fix)
    }

    /// `source` is the file or variable that holds `text`.
    public static func parse(
        _ text: String,
        from source: String,
        holding noun: String,
        fix: String
    ) throws(CLIError) -> String {
        let words = text.split(whereSeparator: \.isWhitespace)
        if words.count == 1, words[0].utf8.allSatisfy({ (0x21...0x7e).contains($0) }) {
            return String(words[0])
        }
        throw CLIError(
            failure: "\(source) does not hold \(noun)",
            cause: words.isEmpty
                ? "it is empty or not set" : "expected only its value, on one line",
            fix: fix
        )
    }
}
