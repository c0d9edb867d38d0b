internal import FoundationEssentials
internal import MartletModel

/// What `node.json` says: a flat object of strings and whole numbers, and nothing else.
struct NodeIdentity: Equatable {
    /// Above `formatNewest` if a newer version wrote the file.
    private(set) var format = formatNewest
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

    /// The cluster's Kafka authentication modes when the node joined; nil if it inherited none.
    var kafkaAuth: String?

    /// The ports that stay open to other hosts because an earlier release served them so, separated by commas.
    ///
    /// Nil if such a release was the last to use the directory, because it drops the field.
    var anonymous: String? = ""

    /// The initial members, for starts whose settings no longer name them.
    private(set) var members: String?

    /// Why the other nodes have refused this one; nil if they have not.
    ///
    /// They know in memory alone that the disk has forgotten promises; so it is written down here, for
    /// a start after all of them have restarted.
    var refusal: String?

    /// Which directory it is; unknown until its first start.
    var incarnation = Incarnation.unknown

    /// Whether the directory has been subject to the founders' check (docs/design/membership.md) since its
    /// creation; older versions drop the field.
    private(set) var isGuarded = true

    var shards = ShardLayout(shardCount: 1)

    /// The clusters that the node has left by `--force-new-cluster`, oldest first.
    var formerClusters: [ClusterID] = []
    var forcedStage: ForcedStage?

    /// The other survivors whose directories that recovery uses.
    var merged: [NodeID] = []

    /// The ID of the newest data key that the node may have written with; nil if it is not encrypted.
    var dataKey: String?

    /// The format of the whole data directory.
    static let formatNewest: UInt64 = 4

    init(cluster: ClusterID, node: NodeID, name: String, boots: UInt64) {
        self.cluster = cluster
        self.node = node
        self.name = name
        self.boots = boots
    }

    /// A list too long for the file is left out; the node's settings must then keep naming the members.
    mutating func record(members: String?) {
        self.members = members
        if text.utf8.count + SystemLimits.refusalLengthMax * 2 > SystemLimits.identityBytesMax {
            self.members = nil
        }
    }

    /// The contents of the file.
    var text: String {
        // After a rollback, 0.2.0 would rewrite format 4 with one shard as a file that it cannot read.
        let hasOneShard = shards.shardCount == 1
        let isNewest = shards.spreadsCoordinators && !hasOneShard
        let file = IdentityFile(
            format: isNewest ? 4 : dataKey != nil ? 3 : hasOneShard ? 1 : 2,
            cluster: String(cluster.number, radix: 16),
            node: String(node.number, radix: 16),
            name: name,
            boots: boots,
            incarnation: String(incarnation.number, radix: 16),
            guarded: isGuarded ? 1 : nil,
            shards: hasOneShard ? nil : shards.text,
            origin: origin,
            members: members,
            peers: peers,
            others: others,
            kafkaAuth: kafkaAuth,
            anonymous: anonymous,
            refused: refusal,
            fenced: formerClusters.isEmpty ? nil : formerClusters.map(\.hex).joined(separator: ","),
            forced: forcedStage,
            merged: forcedStage == nil || merged.isEmpty
                ? nil : merged.map(\.hex).joined(separator: ","),
            dataKey: dataKey
        )
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(file) else {
            preconditionFailure("strings and integers can always be encoded as JSON")
        }
        return String(decoding: data, as: UTF8.self) + "\n"
    }

    /// Parses the contents of the file; returns nil if they are invalid or lack a required field.
    init?(_ text: String) {
        guard let file = IdentityFile.migrated(from: text),
            let cluster = UInt64(file.cluster, radix: 16), let node = UInt64(file.node, radix: 16),
            let incarnation = UInt64(file.incarnation, radix: 16),
            let layout = file.shards.flatMap(ShardLayout.init), file.boots < SystemLimits.bootsMax
        else { return nil }
        self.init(
            cluster: ClusterID(cluster),
            node: NodeID(node),
            name: file.name,
            boots: file.boots
        )
        format = file.format
        self.incarnation = Incarnation(incarnation)
        shards = layout
        shards.spreadsCoordinators = format >= Self.formatNewest
        dataKey = file.dataKey
        isGuarded = file.guarded != nil
        origin = file.origin
        members = file.members
        peers = file.peers
        others = file.others
        kafkaAuth = file.kafkaAuth
        anonymous = file.anonymous
        refusal = file.refused
        forcedStage = file.forced
        for text in file.merged?.split(separator: ",") ?? [] {
            guard let number = UInt64(text, radix: 16) else { return nil }
            merged.append(NodeID(number))
        }
        for text in file.fenced?.split(separator: ",") ?? [] {
            guard let number = UInt64(text, radix: 16) else { return nil }
            formerClusters.append(ClusterID(number))
        }
    }
}

/// The fields of `node.json`.
private struct IdentityFile: Codable {
    var format: UInt64
    var cluster: String
    var node: String
    var name: String
    var boots: UInt64
    var incarnation: String
    var guarded: UInt64?
    var shards: String?
    var origin: String?
    var members: String?
    var peers: String?
    var others: String?
    var kafkaAuth: String?
    var anonymous: String?
    var refused: String?
    var fenced: String?
    var forced: ForcedStage?
    var merged: String?
    var dataKey: String?

    /// Reads the file of any release, and converts it to the newest format.
    ///
    /// Formats 2 and 3 remain if there are several shards, because the coordinators' data is in the
    /// journal of the first. They differ in that 3 is encrypted.
    static func migrated(from text: String) -> IdentityFile? {
        var decoder = BoundedDecoder()
        // The first release wrote control characters in strings as they were, which JSON does not allow.
        decoder.options.allowsControlCharacters = true
        guard var file = try? decoder.decode(IdentityFile.self, from: text.utf8) else { return nil }
        switch (file.format, file.shards, file.dataKey) {
        case (1, nil, nil), (3, nil, .some): (file.format, file.shards) = (4, "0:1")
        case (2, .some, nil), (3, .some, .some), (4, _, _): break
        // A newer file is only rejected, so its layout does not matter.
        case (5..., _, _): file.shards = "0:1"
        default: return nil
        }
        return file
    }
}
