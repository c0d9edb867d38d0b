internal import MartletBytes

/// A token of a valid statement, or what parentheses or `CASE` and `END` enclose.
struct SQLNode {
    typealias List = ArraySlice<SQLNode>

    /// Bounds the recursion over a tree; older versions of SQLite have a lower limit themselves.
    private static let depthMax = 100
    private static let longOperators: Set = [
        "<=", ">=", "<>", "!=", "==", "<<", ">>", "||", "->", "->>",
    ]

    /// In lower case, except for a text literal; `(` or `case` for a group.
    var word: String
    var tokens: ClosedRange<Int>
    var children: List = []

    /// The word without the quotes of an identifier.
    var name: String {
        word.utf8.first.map { "\"`['".utf8.contains($0) } == true
            ? String(decoding: word.utf8.dropFirst().dropLast(), as: UTF8.self) : word
    }

    var isSubquery: Bool { ["select", "with", "values"].contains(children.first?.word ?? "") }

    /// Whether the word occurs at any depth.
    func contains(_ word: String) -> Bool {
        self.word == word || children.contains { $0.contains(word) }
    }

    /// Leaves out spaces, comments, and the words that change no operand: `NOT`, `ALL` and `DISTINCT [FROM]`.
    static func tree(of tokens: [ByteSlice]) throws(QueryError) -> List {
        var (nodes, open, previous) = ([SQLNode](), [Int](), "")
        for (index, token) in tokens.enumerated() {
            let word = token.literal == nil ? token.text.lowercased() : token.text
            if token[0] <= 0x20 || word.utf8.starts(with: "--".utf8)
                || word.utf8.starts(with: "/*".utf8)
            {
                continue
            }
            defer { previous = word }
            if ["not", "all", "distinct", ";"].contains(word)
                || (previous, word) == ("distinct", "from")
            {
                continue
            }
            if let start = open.last, word == (nodes[start].word == "(" ? ")" : "end") {
                open.removeLast()
                nodes[start].children = Array(nodes[(start + 1)...])[...]
                nodes[start].tokens = nodes[start].tokens.lowerBound...index
                nodes.removeSubrange((start + 1)...)
            } else if let last = nodes.last, longOperators.contains(last.word + word) {
                nodes[nodes.count - 1].word += word
            } else {
                if word == "(" || word == "case" { open.append(nodes.count) }
                nodes.append(SQLNode(word: word, tokens: index...index))
            }
            guard open.count <= depthMax else {
                throw QueryError(.limitExceeded, "the query is nested more than \(depthMax) deep")
            }
        }
        return nodes[...]
    }
}

extension SQLNode.List {
    /// The runs between the separators, each with the one before it; the first has an empty one.
    func parts(_ separators: Set<String>) -> [(lead: String, nodes: Self)] {
        split(omittingEmptySubsequences: false) { separators.contains($0.word) }.map {
            ($0.startIndex > startIndex ? self[$0.startIndex - 1].word : "", $0)
        }
    }

    var items: [Self] { split { $0.word == "," } }
}
