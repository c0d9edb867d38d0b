package import MartletHost

/// Reads a file that holds one bearer token.
package enum TokenFile {
    package static func read(_ path: String) throws(CLIError) -> String {
        var words = try TextFile.readSecret(path).split(whereSeparator: \.isWhitespace)
        if words.first?.lowercased() == "bearer" { words.removeFirst() }
        // The characters of RFC 6750, section 2.1.
        guard words.count == 1,
            words[0].allSatisfy({
                $0.isASCII && ($0.isLetter || $0.isNumber || "-._~+/=".contains($0))
            })
        else {
            throw CLIError(
                failure: "\(path) does not contain a token",
                cause: "expected only the token, on one line and without quotes",
                fix: "from a JSON response, extract it with: jq -r .access_token"
            )
        }
        return String(words[0])
    }
}
