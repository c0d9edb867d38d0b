package import MartletModel

/// The names by which output refers to members: the node's name, or else its ID in hexadecimal.
package struct MemberNames {
    private let names: [UInt64: String]

    package init(_ members: [Member]) {
        names = Dictionary(members.filter { !$0.name.isEmpty }.map { ($0.id, $0.name) }) { $1 }
    }

    package subscript(id: UInt64) -> String { names[id] ?? String(id, radix: 16) }

    /// A table cell: the names separated by commas, or a dash.
    package func cell(_ ids: [UInt64]) -> String {
        ids.isEmpty ? "-" : ids.map { self[$0] }.joined(separator: ",")
    }

    package func value(_ ids: [UInt64]) -> OutputValue { .texts(ids.map { self[$0] }) }
}

extension Member {
    package var hex: String { String(id, radix: 16) }
}
