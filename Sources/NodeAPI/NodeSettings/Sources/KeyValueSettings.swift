/// Parses lines of `key = value`, and environment files such as `/etc/default/etcd`.
enum KeyValueSettings {
    static func entries(
        in lines: [Substring],
        path: String
    ) throws(CLIError) -> [FileSource.Entry] {
        var entries: [FileSource.Entry] = []
        for (index, line) in lines.enumerated() {
            let origin = SettingOrigin.file(path: path, line: index + 1)
            let content = line.prefix { $0 != "#" }.trimmed
            guard !content.isEmpty, !content.hasPrefix(";") else { continue }
            guard content.contains("="), let equals = line.firstIndex(of: "=") else {
                // The line is not quoted, because the file may hold a password or a key instead.
                throw CLIError(
                    failure: "\(origin): the line is not a setting",
                    cause: "each line must be 'key = value', or the whole file must be YAML",
                    fix: "write it like 'name = n1', or start the line with # for a comment"
                )
            }
            let written = line[..<equals].trimmed
            let spelling = written.hasPrefix("export ") ? written.dropFirst(7).trimmed : written
            let rest = line[line.index(after: equals)...].trimmed
            let (text, warning) = try value(rest, at: origin)
            var value = SettingValue(text: text, spelling: spelling, origin: origin)
            if releasedValue(rest) != text { value.releasedText = releasedValue(rest) }
            entries.append(
                FileSource.Entry(key: key(spelling), origin: origin, value: value, warning: warning)
            )
        }
        return entries
    }

    private static func key(_ spelling: String) -> String {
        if spelling.hasPrefix("--") { return String(spelling.dropFirst(2)) }
        let prefixes = [EnvironmentSource.martlet.prefix, EnvironmentSource.etcd.prefix]
        guard let prefix = prefixes.first(where: spelling.hasPrefix) else { return spelling }
        return SettingName.name(ofVariable: spelling.dropFirst(prefix.count))
    }

    /// Removes the comment and the quotes.
    ///
    /// Inside quotes, `#` is part of the value.
    private static func value(
        _ text: String,
        at origin: SettingOrigin
    ) throws(CLIError) -> (text: String, warning: String?) {
        guard let quote = text.first, quote == "\"" || quote == "'" else {
            let value = text.prefix { $0 != "#" }
            let isAmbiguous = value.count < text.count && value.last?.isWhitespace == false
            let warning = "'#' starts a comment: put the value in quotes if it is part of it"
            return (value.trimmed, isAmbiguous ? warning : nil)
        }
        let body = text.dropFirst()
        let end = body.indices.first { index in
            body[index] == quote
                && (body[index...].dropFirst().first { !$0.isWhitespace } ?? "#") == "#"
        }
        guard let end else {
            throw CLIError(
                failure: "\(origin): the value does not end with its closing quote",
                cause: "a quoted value may be followed only by a comment",
                fix: "put the whole value in one pair of quotes, on one line"
            )
        }
        return (String(body[..<end]), nil)
    }

    /// The last release kept single quotes and cut a quoted value at `#`.
    private static func releasedValue(_ text: String) -> String {
        let value = text.prefix { $0 != "#" }.trimmed
        let isQuoted = value.count >= 2 && value.hasPrefix("\"") && value.hasSuffix("\"")
        return isQuoted ? String(value.dropFirst().dropLast()) : value
    }
}
