extension String {
    func zeroPadded(_ width: Int) -> String {
        String(repeating: "0", count: Swift.max(0, width - utf8.count)) + self
    }

    /// The text cut to about `SchemaLimits.nameBytes`, for messages that quote user input.
    var abbreviated: String {
        guard utf8.count > SchemaLimits.nameBytes else { return self }
        return String(decoding: utf8.prefix(SchemaLimits.nameBytes), as: UTF8.self) + "..."
    }

    var quoted: String { "'\(abbreviated)'" }
}
