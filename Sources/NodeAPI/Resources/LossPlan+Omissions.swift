// The risks of a declaration that leaves out a rule. Nothing in it names the rule, so consent must
// (docs/design/administration.md).
extension LossPlan {
    /// The topic settings that reject writes, with the value at which they reject none.
    private static let topicRules = [
        "min.insync.replicas": "1", "confluent.key.schema.validation": "false",
        "confluent.value.schema.validation": "false",
    ]

    /// Adds the risk of removing a topic's setting, if that is a rule.
    mutating func add(removing name: String, was old: String) {
        if name == TopicResource.regionsSetting {
            let text = "its data is no longer kept to the regions \(old)"
            add(.loss, Self.regionRisk, text, fix: "declare the regions")
        } else if name == "message.timestamp.type", old == "LogAppendTime" {
            let text = "its retention follows the producers' timestamps, which may be old"
            add(.loss, Self.retentionRisk, text, fix: "declare the setting")
        } else if Self.topicRules[name] ?? old != old {
            let text = "without \(name)=\(old), it accepts writes that it rejects now"
            add(.loss, Self.accessRisk, text, fix: "declare the setting")
        }
    }

    /// The plan of removing an ACL that is no longer declared.
    public init(dropping acl: ACLRule, opensResource: Bool = false) {
        self.init("remove an ACL")
        guard acl.deny == true || opensResource else { return }
        let text =
            acl.deny == true
            ? "what '\(acl)' denies may be allowed"
            : "until the cluster is secured, a resource without ACLs is open to everyone"
        add(.loss, Self.accessRisk, text, fix: "declare the ACL")
    }

    /// Adds the risk of a user group's plan, in which members are left out of a group with deny rules.
    public mutating func addDenials(ofGroup name: String, among acls: [ACLRule]) {
        guard !effects.isEmpty else { return }
        for acl in acls where acl.deny == true && acl.user == "Group:" + name {
            let text = "the members that are left out escape '\(acl)'"
            add(.loss, Self.accessRisk, text, fix: "list those members too")
        }
    }

    /// Adds the risk of each quota that `changes` removes.
    public mutating func add(removingQuotas changes: [String: UInt64?]) {
        for name in changes.filter({ $0.value == nil }).keys.sorted() {
            add(.loss, Self.accessRisk, "the \(name) quota is removed", fix: "declare the quota")
        }
    }
}

extension ACLRule {
    func hasResource(of other: ACLRule) -> Bool {
        resourceType == other.resourceType && prefix == other.prefix
            && (resourceName ?? "").utf8.elementsEqual((other.resourceName ?? "").utf8)
    }
}
