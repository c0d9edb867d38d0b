internal import MartletBytes

/// A token of a valid statement, or what parentheses or `CASE` and `END` enclose.
struct SQLNode {
    typealias List = ArraySlice<SQLNode>

    /// Bounds the recursion over a tree; older versions of SQLite have a lower limit themselves.
    private static let depthMax = 100
    private static let longOperators: Set = [
        "<=", ">=", "<>", "!=", "==", "<<", ">>", "||", "->", "->>",
    ]
    fileprivate static let timeWords: Set = [
        "time", "timestamp", "date", "datetime", "strftime", "unixepoch", "julianday",
        "current_date", "current_time", "current_timestamp", "now", "interval", "extract",
        ":date", ":time", ":timestamp", ":timestamptz", ":interval",
    ]

    /// In lower case, except for a text literal; `(` or `case` for a group.
    var word: String
    let source: String
    var tokens: ClosedRange<Int>
    var children: List = []

    /// The word without the quotes of an identifier.
    var name: String {
        word.utf8.first.map { "\"`['".utf8.contains($0) } == true
            ? String(decoding: word.utf8.dropFirst().dropLast(), as: UTF8.self) : word
    }

    var isSubquery: Bool { ["select", "with", "values"].contains(children.first?.word ?? "") }

    /// Leaves out spaces and comments.
    static func tree(of tokens: [ByteSlice]) throws(QueryError) -> List {
        var (nodes, open) = ([SQLNode](), [Int]())
        for (index, token) in tokens.enumerated() {
            let word = token.literal == nil ? token.text.lowercased() : token.text
            if token[0] <= 0x20 || word.utf8.starts(with: "--".utf8)
                || word.utf8.starts(with: "/*".utf8)
            {
                continue
            }
            if let start = open.last, word == (nodes[start].word == "(" ? ")" : "end"),
                // `end` may also name a column.
                word == ")"
                    || start < nodes.count - 1
                        && !OperatorScanner.expectsOperand(after: nodes[nodes.count - 1].word)
            {
                open.removeLast()
                nodes[start].children = Array(nodes[(start + 1)...])[...]
                nodes[start].tokens = nodes[start].tokens.lowerBound...index
                nodes.removeSubrange((start + 1)...)
            } else if let last = nodes.last, longOperators.contains(last.word + word) {
                nodes[nodes.count - 1].word += word
            } else {
                if word == "(" || word == "case" { open.append(nodes.count) }
                nodes.append(SQLNode(word: word, source: token.text, tokens: index...index))
            }
            guard open.count <= depthMax else {
                throw QueryError(.limitExceeded, "the query is nested more than \(depthMax) deep")
            }
        }
        return nodes[...]
    }
}

extension SQLNode.List {
    /// The indexes of the first and the last token.
    var tokens: ClosedRange<Int> {
        (first?.tokens.lowerBound ?? 0)...(last?.tokens.upperBound ?? 0)
    }

    /// Whether the text alone shows that times are involved.
    var mentionsTime: Bool {
        contains { node in
            SQLNode.timeWords.contains(node.name) || node.children.mentionsTime
                || ByteSlice(node.word).literal.flatMap { TimeValue($0) } != nil
        }
    }

    /// Whether the word occurs at any depth.
    func mentions(_ word: String, inSubqueries: Bool = true) -> Bool {
        contains { node in
            node.word == word
                || (inSubqueries || !node.isSubquery)
                    && node.children.mentions(word, inSubqueries: inSubqueries)
        }
    }

    /// The runs between the separators, each with the one before it; the first has an empty one.
    func parts(_ separators: Set<String>) -> [(lead: String, nodes: Self)] {
        split(omittingEmptySubsequences: false) { separators.contains($0.word) }.map {
            ($0.startIndex > startIndex ? self[$0.startIndex - 1].word : "", $0)
        }
    }

    var items: [Self] { split { $0.word == "," } }
}
