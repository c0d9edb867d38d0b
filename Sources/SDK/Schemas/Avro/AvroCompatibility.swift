/// Avro's schema resolution rules, with the verdicts of Apache Avro's `SchemaCompatibility`.
///
/// That ignores logical types, although another decimal scale or time unit changes what old values mean.
struct AvroCompatibility: CompatibilityRules {
    private typealias Node = AvroSchema.Node

    let reader: AvroSchema
    let writer: AvroSchema

    var root: Comparison.Pair { .init(reader: reader.root, writer: writer.root) }
    var rootPath: String { "" }

    func compare(_ pair: Comparison.Pair, in comparison: inout Comparison) {
        let (read, written) = (reader.nodes[pair.reader], writer.nodes[pair.writer])
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        if read.name != nil, read.keyword == written.keyword {
            guard comparison.charge(read.aliases.count) else { return }
            if !namesMatch(read, written) {
                comparison.fail(
                    "NAME_MISMATCH",
                    at: "/name",
                    "\(readerName) has the name \(read.label.quoted) and no alias for "
                        + "\(written.label.quoted) of \(writerName)"
                )
            }
        }
        compareLogicalTypes(read, written, in: &comparison)
        switch (read.kind, written.kind) {
        case (.union(let branches), .union(let writtenBranches)):
            for (index, branch) in writtenBranches.enumerated() {
                requireOne(of: branches, toRead: branch, at: "/\(index)", in: &comparison)
            }
        case (.union(let branches), _):
            requireOne(of: branches, toRead: pair.writer, at: "", in: &comparison)
        case (_, .union(let branches)):
            for (index, branch) in branches.enumerated() {
                comparison.require(.init(reader: pair.reader, writer: branch), at: "/\(index)")
            }
        case (.array(let items), .array(let writtenItems)):
            comparison.require(.init(reader: items, writer: writtenItems), at: "/items")
        case (.map(let values), .map(let writtenValues)):
            comparison.require(.init(reader: values, writer: writtenValues), at: "/values")
        case (.record(let fields, _), .record(let writtenFields, _)):
            compare(fields, with: writtenFields, in: &comparison)
        case (.fixed(let size), .fixed(let writtenSize)):
            guard size != writtenSize else { return }
            comparison.fail(
                "FIXED_SIZE_MISMATCH",
                at: "/size",
                "the size is \(size) in \(readerName) but \(writtenSize) in \(writerName)"
            )
        case (.enumeration(let symbols, let fallback), .enumeration(let writtenSymbols, _)):
            guard fallback == nil, comparison.charge(symbols.count + writtenSymbols.count) else {
                return
            }
            let missing = Set(writtenSymbols).subtracting(symbols)
            guard !missing.isEmpty else { return }
            comparison.fail(
                "MISSING_ENUM_SYMBOLS",
                at: "/symbols",
                "\(readerName) has no default symbol and lacks "
                    + "[\(missing.sorted().joined(separator: ", ").abbreviated)] of \(writerName)"
            )
        case (.primitive(let type), .primitive(let writtenType)) where type.reads(writtenType):
            return
        default:
            comparison.fail(
                "TYPE_MISMATCH",
                "the type \(read.label.quoted) of \(readerName) cannot read the type "
                    + "\(written.label.quoted) of \(writerName)"
            )
        }
    }

    private func compareLogicalTypes(_ read: Node, _ written: Node, in comparison: inout Comparison)
    {
        guard let type = read.logicalType, type != written.logicalType ?? type else { return }
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        comparison.fail(
            "LOGICAL_TYPE_MISMATCH",
            at: "/logicalType",
            "\(readerName) has another logical type, unit or decimal scale than "
                + "\(writerName), so it would misread the values: add a new field instead"
        )
    }

    private func namesMatch(_ read: Node, _ written: Node) -> Bool {
        read.name?.simple == written.name?.simple
            || read.aliases.contains { $0 == written.name }
    }

    private func requireOne(
        of branches: [Int],
        toRead type: Int,
        at path: @autoclosure () -> String,
        in comparison: inout Comparison
    ) {
        let written = writer.nodes[type]
        var candidate: Comparison.Pair?
        for branch in branches {
            let read = reader.nodes[branch]
            guard comparison.charge(1 + read.aliases.count) else { return }
            // Skipping other names here keeps large unions from comparing all pairs of records.
            guard namesMatch(read, written) else { continue }
            let pair = Comparison.Pair(reader: branch, writer: type)
            if comparison.isCompatible(pair) { return }
            if read.keyword == written.keyword { candidate = pair }
        }
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        comparison.fail(
            "MISSING_UNION_BRANCH",
            at: path(),
            "no branch of the union in \(readerName) can read the type \(written.label.quoted) "
                + "of \(writerName)"
        )
        // Apache Avro stops here, which hides what is wrong inside an optional record.
        if let candidate { comparison.require(candidate, at: path()) }
    }

    private func compare(
        _ fields: [AvroSchema.Field],
        with writtenFields: [AvroSchema.Field],
        in comparison: inout Comparison
    ) {
        guard comparison.charge(writtenFields.count) else { return }
        let (readerName, writerName) = (comparison.reader, comparison.writer)
        let types = Dictionary(writtenFields.map { ($0.name, $0.type) }) { $1 }
        for (index, field) in fields.enumerated() {
            guard comparison.charge(1 + field.aliases.count) else { return }
            let matches = ([field.name] + field.aliases).uniqued().compactMap { types[$0] }
            if matches.count > 1 {
                comparison.fail(
                    "AMBIGUOUS_FIELD_ALIAS",
                    at: "/fields/\(index)",
                    "the field \(field.name.quoted) of \(readerName) matches several fields of "
                        + "\(writerName) through its aliases"
                )
            } else if let type = matches.first {
                comparison.require(
                    .init(reader: field.type, writer: type),
                    at: "/fields/\(index)/type"
                )
            } else if field.defaultValue == nil {
                comparison.fail(
                    "READER_FIELD_MISSING_DEFAULT_VALUE",
                    at: "/fields/\(index)",
                    "the field \(field.name.quoted) of \(readerName) has no default value and is "
                        + "missing in \(writerName)"
                )
            }
        }
    }
}

extension AvroSchema.Primitive {
    /// Whether `written` is this type or can be promoted to it.
    fileprivate func reads(_ written: Self) -> Bool {
        switch (self, written) {
        case (.long, .int), (.float, .int), (.float, .long), (.double, .int), (.double, .long),
            (.double, .float), (.string, .bytes), (.bytes, .string):
            true
        default: self == written
        }
    }
}
