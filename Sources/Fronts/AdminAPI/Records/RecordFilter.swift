internal import MartletModel
internal import MartletOperations
internal import MartletServices
internal import MartletStreams

/// Searches the records of one page: their bytes, and what the caller's schemas decode them to.
final class RecordFilter {
    enum Match {
        case found

        /// Only decoding can tell.
        case undecided
    }

    private let search: TextSearch
    private let registry: SchemaRegistry?
    private let caller: Caller
    private var needsSchemas = false
    private var schemas: DecodingSchemas?
    private var decodingTime = Duration.zero

    /// Without a registry, only the bytes are searched.
    init(_ search: TextSearch, decodingWith registry: SchemaRegistry?, for caller: Caller) {
        self.search = search
        self.registry = registry
        self.caller = caller
    }

    /// Returns nil if the record cannot match.
    func match(_ record: Record) -> Match? {
        if search.matches(record) { return .found }
        guard registry != nil, [record.key, record.value].contains(where: MessageDecoder.isFramed)
        else { return nil }
        needsSchemas = true
        return .undecided
    }

    /// Reads the registry once a record needs it, so it has every schema that is older than the page's end.
    func loadSchemas() async throws {
        guard needsSchemas, schemas == nil, let registry else { return }
        schemas = try await DecodingSchemas(registry, for: caller)
    }

    /// Decodes an undecided record's key and value, unless the page has used up its time for that.
    func decide(_ fields: [ByteSlice?]) -> ScanVerdict {
        guard decodingTime < Limits.scanDuration else { return .postpone }
        let start = ContinuousClock.now
        defer { decodingTime += start.duration(to: .now) }
        return fields.contains { search.matches(schemas?.json(of: $0) ?? .empty) } ? .keep : .skip
    }
}

extension TextSearch {
    fileprivate func matches(_ record: Record) -> Bool {
        isEmpty || matches(record.key ?? .empty) || matches(record.value ?? .empty)
            || record.headers.contains { matches($0.name) || matches($0.value ?? .empty) }
    }
}
