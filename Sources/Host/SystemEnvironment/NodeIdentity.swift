internal import Model

/// What `node.json` says: a flat object of strings and whole numbers, and nothing else.
struct NodeIdentity: Equatable {
    /// The format that the file was read in; it is written in the oldest one that can express it.
    private(set) var format: UInt64 = 1
    var cluster: ClusterID
    var node: NodeID
    var name: String
    var boots: UInt64

    /// What the cluster was restored from; nil if it began empty.
    var origin: String?

    /// Where the others were when the node joined a running cluster; nil if it founded one.
    ///
    /// Such a node's numbers do not follow from its settings: this file alone knows them.
    var peers: String?

    /// Where the others were when they last changed, of a cluster that this node founded alone; nil if
    /// none has joined it.
    ///
    /// Its settings name nobody, and a damaged disk may not either.
    var others: String?

    /// The initial members, for starts whose settings no longer name them.
    private(set) var members: String?

    /// Why the other nodes have refused this one; nil if they have not.
    ///
    /// They know in memory alone that the disk has forgotten promises; so it is written down here, for
    /// a start after all of them have restarted.
    var refusal: String?

    /// Which directory it is; unknown in one that was last used before directories were numbered.
    var incarnation = Incarnation.unknown

    var shards = ShardLayout(shardCount: 1)

    /// The format of the whole data directory; 2 has several shards, which older versions would not open.
    static let formatNewest: UInt64 = 2

    init(cluster: ClusterID, node: NodeID, name: String, boots: UInt64) {
        self.cluster = cluster
        self.node = node
        self.name = name
        self.boots = boots
    }

    /// A list too long for the file is left out; the node's settings must then keep naming the members.
    mutating func record(members: String?) {
        self.members = members
        if text.utf8.count + Limits.refusalLengthMax * 2 > Limits.identityBytesMax {
            self.members = nil
        }
    }

    var text: String {
        let members = members.map { ",\n  \"members\": \"\(Self.escaped($0))\"" } ?? ""
        let origin = origin.map { ",\n  \"origin\": \"\(Self.escaped($0))\"" } ?? ""
        let peers = peers.map { ",\n  \"peers\": \"\(Self.escaped($0))\"" } ?? ""
        let others = others.map { ",\n  \"others\": \"\(Self.escaped($0))\"" } ?? ""
        let refusal = refusal.map { ",\n  \"refused\": \"\(Self.escaped($0))\"" } ?? ""
        let format = shards.shardCount == 1 ? 1 : 2
        let shards = format == 1 ? "" : ",\n  \"shards\": \"\(shards.text)\""
        let incarnation = String(incarnation.number, radix: 16)
        return """
            {
              "format": \(format),
              "cluster": "\(String(cluster.number, radix: 16))",
              "node": "\(String(node.number, radix: 16))",
              "name": "\(Self.escaped(name))",
              "boots": \(boots),
              "incarnation": "\(incarnation)"\(shards)\(origin)\(members)\(peers)\(others)\(refusal)
            }

            """
    }

    /// Nil if it is not such an object, or lacks one of them.
    init?(_ text: String) {
        var scanner = FlatObjectScanner(text)
        guard let fields = scanner.fields(),
            let format = fields["format"].flatMap({ UInt64($0) }),
            let cluster = fields["cluster"].flatMap({ UInt64($0, radix: 16) }),
            let node = fields["node"].flatMap({ UInt64($0, radix: 16) }),
            let name = fields["name"], let boots = fields["boots"].flatMap({ UInt64($0) }),
            boots < Limits.bootsMax
        else { return nil }
        self.init(cluster: ClusterID(cluster), node: NodeID(node), name: name, boots: boots)
        self.format = format
        origin = fields["origin"]
        members = fields["members"]
        peers = fields["peers"]
        others = fields["others"]
        refusal = fields["refused"]
        if format == 2 {
            guard let layout = fields["shards"].flatMap(ShardLayout.init) else { return nil }
            shards = layout
        }
        if let text = fields["incarnation"] {
            guard let number = UInt64(text, radix: 16) else { return nil }
            incarnation = Incarnation(number)
        }
    }

    private static func escaped(_ text: String) -> String {
        var escaped = String.UnicodeScalarView()
        for scalar in text.unicodeScalars {
            if scalar == "\"" || scalar == "\\" { escaped.append("\\") }
            escaped.append(scalar)
        }
        return String(escaped)
    }
}

/// Reads `{"key": "text", "key": 123, …}`.
///
/// By scalars, as a mark at the start of a name would make one character with the quote before it.
struct FlatObjectScanner {
    private var rest: Substring.UnicodeScalarView

    init(_ text: String) { rest = Substring(text).unicodeScalars }

    mutating func fields() -> [String: String]? {
        guard take("{") else { return nil }
        var fields: [String: String] = [:]
        repeat {
            guard let key = quoted(), take(":"), let value = quoted() ?? number() else {
                return nil
            }
            fields[key] = value
        } while take(",")
        guard take("}") else { return nil }
        skipBlanks()
        return rest.isEmpty ? fields : nil
    }

    private mutating func skipBlanks() { rest = rest.drop { $0.properties.isWhitespace } }

    private mutating func take(_ sign: Unicode.Scalar) -> Bool {
        skipBlanks()
        guard rest.first == sign else { return false }
        rest = rest.dropFirst()
        return true
    }

    private mutating func quoted() -> String? {
        guard take("\"") else { return nil }
        var text = String.UnicodeScalarView()
        while let scalar = rest.popFirst() {
            switch scalar {
            case "\"": return String(text)
            case "\\":
                guard let escaped = rest.popFirst() else { return nil }
                text.append(escaped)
            default: text.append(scalar)
            }
        }
        return nil
    }

    private mutating func number() -> String? {
        skipBlanks()
        let digits = rest.prefix { ("0"..."9").contains($0) }
        rest = rest.dropFirst(digits.count)
        return digits.isEmpty ? nil : String(String.UnicodeScalarView(digits))
    }
}
