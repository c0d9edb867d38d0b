internal import MartletModel

/// `json_each(JSON, PATH)`, or `json_tree(JSON, PATH)` if it is recursive, with SQLite's columns.
final class JSONTable: VirtualTable {
    fileprivate enum Column: Int, CaseIterable {
        case json, root, key, value, type, atom, id, parent, fullkey, path, rowid
    }

    let columns = Column.allCases.map {
        ColumnDefinition(
            name: "\($0)",
            type: $0 == .value || $0 == .atom ? "COLLATE \(TimeCollation.name)" : "",
            isHidden: [.json, .root, .rowid].contains($0)
        )
    }
    let sortColumns = [Column.id.rawValue]
    let argumentCount = 2
    let isRemote = false

    fileprivate let isRecursive: Bool
    let session: QuerySession
    fileprivate let functions: JSONFunctions

    init(isRecursive: Bool, _ session: QuerySession, _ functions: JSONFunctions) {
        self.isRecursive = isRecursive
        self.session = session
        self.functions = functions
    }

    func selectivity(of constraint: Constraint) -> Double? { nil }

    func makeCursor() -> any TableCursor { JSONCursor(self) }
}

/// Walks a document depth first.
private final class JSONCursor: TableCursor {
    private let table: JSONTable
    private var arguments: [SQLValue] = []
    private var document: JSONDocument?
    private var heldBytes = 0

    /// The current value, after its ancestors from the walk's root on.
    private var stack: [(value: JSONValue, id: Int64, nextChild: Int)] = []
    private var path = JSONPath()
    private var row: Int64 = 0

    init(_ table: JSONTable) { self.table = table }

    deinit { try? table.session.hold(bytes: -heldBytes) }

    var isAtEnd: Bool { stack.isEmpty }

    func start(_ plan: ScanPlan, values: [SQLValue]) throws {
        (arguments, stack, row) = ([.null, .text("$")], [], 0)
        for (constraint, value) in zip(plan.constraints, values) {
            arguments[constraint.column] = value
        }
        guard let text = arguments[0].text, let start = arguments[1].text else { return }
        let document = try table.functions.document(text)
        (self.document, path) = (document, try JSONPath(start))
        let before = heldBytes
        heldBytes = 2 * text.count + JSONDocument.bytesPerValue * document.root.valueCount
        try table.session.hold(bytes: heldBytes - before)
        guard let root = path.find(in: document.root) else { return }
        stack = [(root, 0, 0)]
        if !table.isRecursive, root.isContainer {
            row = -1
            advance()
        }
    }

    func advance() {
        row += 1
        while let top = stack.last {
            if table.isRecursive || stack.count == 1, let child = top.value.child(at: top.nextChild)
            {
                stack[stack.count - 1].nextChild += 1
                path.steps.append(child.step)
                return stack.append((child.value, row, 0))
            }
            stack.removeLast()
            _ = path.steps.popLast()
        }
    }

    func isJSON(column: Int) -> Bool {
        column == JSONTable.Column.value.rawValue && stack.last?.value.isContainer == true
    }

    func value(ofColumn index: Int) throws -> SQLValue {
        guard let document, let value = stack.last?.value,
            let column = JSONTable.Column(rawValue: index)
        else { return .null }
        let hasParent = stack.count > 1
        switch column {
        case .json, .root: return arguments[index]
        case .key:
            switch hasParent || table.isRecursive ? path.steps.last : nil {
            case .member(let name): return try document.text(name)
            case .element(let index): return .integer(Int64(index))
            case .fromEnd, nil: return .null
            }
        case .value: return try document.value(value).value
        case .type: return .text(value.typeName)
        case .atom: return value.isContainer ? .null : try document.value(value).value
        case .id, .rowid: return .integer(row)
        case .parent:
            return table.isRecursive && hasParent ? .integer(stack[stack.count - 2].id) : .null
        case .fullkey: return try document.text(path.text)
        case .path:
            let steps = path.steps.dropLast(hasParent || table.isRecursive ? 1 : 0)
            return try document.text(JSONPath(steps: steps).text)
        }
    }
}

extension JSONValue {
    fileprivate var isContainer: Bool { elements != nil || members != nil }

    var valueCount: Int {
        (elements ?? members?.map(\.value) ?? []).reduce(1) { $0 + $1.valueCount }
    }
}
