/// The changes to a JSON Schema that Confluent's registry rejects under its default, strict policy.
///
/// The reader must accept every document that the writer accepts. This type matches the kinds and the
/// combinations of two subschemas; `JSONKeywordComparison` compares the keywords of one kind.
struct JSONSchemaCompatibility: CompatibilityRules {
    let reader: JSONSchema
    let writer: JSONSchema

    var root: Comparison.Pair { .init(reader: reader.resolve(0), writer: writer.resolve(0)) }
    var rootPath: String { "#" }

    func compare(_ pair: Comparison.Pair, in comparison: inout Comparison) {
        let sides = JSONSchemaSides(
            reader: pair.isReversed ? writer : reader,
            writer: pair.isReversed ? reader : writer,
            isReversed: pair.isReversed,
            readerName: comparison.reader,
            writerName: comparison.writer
        )
        let (read, written) = (sides.reader.nodes[pair.reader], sides.writer.nodes[pair.writer])
        guard comparison.charge(read.weight + written.weight) else { return }
        let keywords = JSONKeywordComparison(sides: sides)
        switch (read.kind, written.kind) {
        case (.anything, _), (_, .nothing): return
        case (.combined(let combinator, let branches), .combined(let old, let oldBranches)):
            return compare((combinator, branches), with: (old, oldBranches), sides, in: &comparison)
        case (.combined(let combinator, let branches), _)
        where combinator != .allOf || branches.count == 1:
            if branches.contains(where: { comparison.isCompatible(sides.pair($0, pair.writer)) }) {
                return
            }
        case (_, .combined(let combinator, let branches))
        where combinator == .allOf || branches.count == 1:
            if branches.contains(where: { comparison.isCompatible(sides.pair(pair.reader, $0)) }) {
                return
            }
        case (.not(let negated), .not(let oldNegated)):
            let reversed = Comparison.Pair(
                reader: sides.writer.resolve(oldNegated),
                writer: sides.reader.resolve(negated),
                isReversed: !pair.isReversed
            )
            if comparison.isCompatible(reversed) { return }
            return comparison.fail("NOT_TYPE_EXTENDED", at: "/not", sides.rejects("more values"))
        default:
            if keywords.compare(read.kind, with: written.kind, in: &comparison) { return }
        }
        guard !read.isConnectBytes || !written.isConnectBytes else { return }
        comparison.fail(
            "TYPE_CHANGED",
            sides.differ("the type", read.kind.summary, written.kind.summary)
        )
    }

    private func compare(
        _ read: (combinator: JSONSchema.Combinator, branches: [Int]),
        with written: (combinator: JSONSchema.Combinator, branches: [Int]),
        _ sides: JSONSchemaSides,
        in comparison: inout Comparison
    ) {
        let (count, oldCount) = (read.branches.count, written.branches.count)
        guard
            read.combinator == written.combinator || read.combinator == .anyOf
                || oldCount == 1 && (count == 1 || read.combinator == .oneOf)
                || count == 1 && written.combinator == .allOf
        else {
            return comparison.fail(
                "COMBINED_TYPE_CHANGED",
                sides.differ("the keyword", read.combinator.rawValue, written.combinator.rawValue)
            )
        }
        if count > oldCount && read.combinator == .allOf
            || count < oldCount && written.combinator != .allOf
        {
            comparison.fail(
                count > oldCount ? "PRODUCT_TYPE_EXTENDED" : "SUM_TYPE_NARROWED",
                sides.differ("the number of subschemas", "\(count)", "\(oldCount)")
            )
        }
        var matching = BipartiteMatching(leftCount: oldCount, rightCount: count)
        let unmatched = matching.unmatchedLeft { left, right in
            guard comparison.charge(1) else { return nil }
            return comparison.isCompatible(sides.pair(read.branches[right], written.branches[left]))
        }
        guard let first = unmatched.first, oldCount - unmatched.count < min(count, oldCount) else {
            return
        }
        comparison.fail(
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
            "subschema \(first) of the \(written.combinator.rawValue) in \(sides.writerName) has no "
                + "compatible counterpart in \(sides.readerName)"
        )
    }
}

/// The two schemas in their current roles, and the wording of messages about them.
struct JSONSchemaSides {
    let reader: JSONSchema
    let writer: JSONSchema
    let isReversed: Bool
    let readerName: String
    let writerName: String

    func pair(_ read: Int, _ written: Int) -> Comparison.Pair {
        .init(reader: reader.resolve(read), writer: writer.resolve(written), isReversed: isReversed)
    }

    func differ(_ subject: String, _ read: String, _ written: String) -> String {
        "\(subject) is \(read) in \(readerName) but \(written) in \(writerName)"
    }

    func rejects(_ what: String) -> String {
        "\(readerName) rejects \(what) that \(writerName) allows"
    }
}

extension JSONSchema.Kind {
    fileprivate var summary: String {
        switch self {
        case .anything: "unrestricted"
        case .nothing: "false"
        case .simple(let name): name
        case .string: "string"
        case .number(_, let isInteger, _): isInteger ? "integer" : "number"
        case .constant: "a constant"
        case .enumeration: "an enum"
        case .not: "a negation"
        case .combined(let combinator, _): "a combination (\(combinator.rawValue))"
        case .object: "object"
        case .array: "array"
        case .reference: "a reference"
        }
    }
}
