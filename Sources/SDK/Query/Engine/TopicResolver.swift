/// Finds the topic that a table name means: SQL ignores case in names, and Kafka does not.
struct TopicResolver {
    static let quotingHint =
        "put a topic name with a dot or a dash in double quotes, such as \"order-events\""

    private static let nameBytesMax = 249

    private let session: QuerySession
    private var listed: [String]?
    private var resolved: Set<String> = []

    init(_ session: QuerySession) { self.session = session }

    /// Throws the source's error if there is no such topic.
    mutating func topic(named name: String) throws -> String {
        // A name that is still missing has been parsed as SCHEMA.TABLE.
        guard resolved.insert(name).inserted else {
            throw QueryError(.invalidQuery, "no such table: \(name)", hint: Self.quotingHint)
        }
        try Self.validate(name)
        let names = try listed ?? session.topicNames()
        listed = names
        let folded = name.lowercased()
        let matches = names.filter { $0.lowercased() == folded }.sorted()
        guard matches.count <= 1 else {
            throw QueryError(
                .invalidQuery,
                "the table name \(name) matches the topics \(matches.joined(separator: " and "))",
                hint: "choose one with topic('\(matches[0])')"
            )
        }
        if let match = matches.first { return match }
        // The topic is missing, hidden from this user, or too new to be listed; the broker says which.
        _ = try session.extent(of: name)
        return name
    }

    static func validate(_ name: String) throws {
        // The length comes first: SQL can compute one character of megabytes, which is slow to compare.
        guard (1...nameBytesMax).contains(name.utf8.count),
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) })
        else {
            throw QueryError(
                .invalidQuery,
                "'\(String(name.unicodeScalars.prefix(nameBytesMax)))' is not a valid topic name",
                hint: "the tables are topics, topic('NAME'), keys and keyspace('NAME')"
            )
        }
    }
}
