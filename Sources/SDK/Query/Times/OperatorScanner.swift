/// Finds the operators and calls of a valid statement, innermost first, and reports them to the hooks.
///
/// It needs only SQLite's operator precedence: whatever cannot continue an expression ends it.
struct OperatorScanner {
    private enum Level: Int, CaseIterable {
        case equality, order, bits, sum, product, text, collation
    }

    private static let levels: [String: Level] = {
        let operators = [
            "= == != <> is in between like glob regexp match escape isnull notnull null",
            "< <= > >=", "& | << >>", "+ -", "* / %", "|| -> ->>", "collate",
        ]
        let pairs = zip(operators, Level.allCases).flatMap { words, level in
            words.split(separator: " ").map { (String($0), level) }
        }
        return Dictionary(uniqueKeysWithValues: pairs)
    }()

    /// What can come before an expression without being part of it.
    private static let leads: Set = [
        "select", "distinct", "all", "from", "join", "on", "using", "where", "by", "having",
        "limit", "values", "as", "and", "or", "not", "when", "then", "else", "between", ",", ".",
        "*", ";",
    ]

    /// Whether an operand must follow the word.
    static func expectsOperand(after word: String) -> Bool {
        leads.contains(word) || levels[word] != nil && !word.hasSuffix("null") && word != "match"
    }

    private let hooks: OperatorHooks
    private let nodes: SQLNode.List
    private var position: Int

    static func scan(_ nodes: SQLNode.List, _ hooks: OperatorHooks) throws(QueryError) {
        for node in nodes where !node.children.isEmpty { try scan(node.children, hooks) }
        var scanner = OperatorScanner(hooks: hooks, nodes: nodes, position: nodes.startIndex)
        while scanner.position < nodes.endIndex {
            if let expression = try scanner.expression() { hooks.finish(expression) }
            // The next word is a keyword or an alias.
            scanner.position += 1
        }
        hooks.checkRange(in: nodes)
    }

    private func word(ahead: Int = 0) -> String {
        position + ahead < nodes.endIndex ? nodes[position + ahead].word : ""
    }

    private mutating func skip(_ expected: String) -> Bool {
        guard word() == expected else { return false }
        position += 1
        return true
    }

    private mutating func expression(above lowest: Level? = nil) throws(QueryError) -> SQLOperand? {
        let start = position
        guard var left = try signed() else { return nil }
        while true {
            let negations = word() == "not" ? 1 : 0
            let name = word(ahead: negations)
            guard let level = Self.levels[name], level.rawValue > lowest?.rawValue ?? -1 else {
                return left
            }
            position += negations + 1
            var form = SQLOperand.Form.other
            switch level {
            case .collation:
                position = min(position + 1, nodes.endIndex)
                form = left.form
            case .equality, .order:
                try relation(name, level, left)
                form = .number
            case .text:
                guard let right = try expression(above: level) else { return nil }
                if name == "->>" { hooks.collate(right) }
            case .bits, .sum, .product:
                guard let right = try expression(above: level) else { return nil }
                hooks.requireNumbers([left, right])
                form = .number
            }
            left = SQLOperand(nodes: nodes[start..<position], form: form)
        }
    }

    private mutating func relation(
        _ name: String,
        _ level: Level,
        _ left: SQLOperand
    ) throws(QueryError) {
        if ["isnull", "notnull", "null"].contains(name) { return }
        if name == "is" { for word in ["not", "distinct", "from"] { _ = skip(word) } }
        guard let right = try name == "in" ? primary() : expression(above: level) else { return }
        var others = [right]
        switch name {
        case "like", "glob": return hooks.match(left, right, wildcard: name == "like" ? "_" : "?")
        case "regexp", "match", "escape": return
        case "between":
            guard skip("and"), let upper = try expression(above: level) else { return }
            others.append(upper)
        case "in" where right.nodes.first?.word != "(": others[0].form = .opaque
        case "in" where right.form != .subquery: others = right.nodes.first.map(hooks.items) ?? []
        default: break
        }
        let isEquality = level == .equality && name != "between"
        hooks.compare(
            left,
            others,
            isEquality: isEquality,
            in: nodes[left.nodes.startIndex..<position]
        )
    }

    private mutating func signed() throws(QueryError) -> SQLOperand? {
        let start = position
        while ["+", "-", "~"].contains(word()) { position += 1 }
        let signs = nodes[start..<position]
        guard let operand = try primary() else { return nil }
        guard !signs.isEmpty else { return operand }
        let calculates = signs.contains { $0.word != "+" }
        if calculates { hooks.requireNumbers([operand]) }
        return SQLOperand(nodes: nodes[start..<position], form: calculates ? .number : .other)
    }

    private mutating func primary() throws(QueryError) -> SQLOperand? {
        guard position < nodes.endIndex, !Self.leads.contains(word()) else { return nil }
        let (start, first) = (position, nodes[position])
        position += 1
        var form = SQLOperand.Form(first)
        if first.word == "case" {
            hooks.compareCases(of: first)
        } else if first.word == "(", !first.isSubquery {
            let items = hooks.items(of: first)
            form = items.count == 1 ? items[0].form : .other
        } else if case .name = form, skip("(") {
            // `name(columns) AS (query)` defines a table.
            if word() == "as", ["(", "not", "materialized"].contains(word(ahead: 1)) { return nil }
            if word() == "filter", word(ahead: 1) == "(" { position += 2 }
            if word() == "over", !word(ahead: 1).isEmpty, !Self.leads.contains(word(ahead: 1)) {
                position += 2
            }
            form = try hooks.call(first.name, nodes[start + 1], in: nodes[start..<position])
        } else if word() == "." {
            while word() == ".", !word(ahead: 1).isEmpty { position += 2 }
            form = .name(
                nodes[start..<position].map(\.source).joined(),
                column: nodes[position - 1].name
            )
        }
        return SQLOperand(nodes: nodes[start..<position], form: form)
    }
}
